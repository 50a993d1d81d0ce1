"""Blocked ports are named with their direction. Each node has a network namespace of its own."""

from types import SimpleNamespace

from tests.process.diagnosis.checks import SMALL, output, sole_problem, wait_healthy
from tests.support.harness import Production
from tests.support.harness.netns import Network, ip


class Isolated(Production):
    def _start_services(self):
        return {}  # testfs listens only on loopback, which the namespaces do not share


def test_a_closed_blob_port_and_a_one_way_raft_link(kraken: str) -> None:
    with Network(3) as network:
        subnet = SimpleNamespace(prefix=network.net, close=lambda: None)
        with Isolated(kraken, agents=0, settings=SMALL, subnet=subnet) as cluster:
            for node, place in zip(cluster.nodes, network.places, strict=True):
                node.prefix = place.prefix
            wait_healthy(cluster.start())
            first, _, last = network.places

            def drop_replies(verb: str, port: int, *selector: str) -> None:
                ip("-n", last.name, "rule", verb, *selector, "ipproto", "tcp", "sport", str(port), "blackhole")

            drop_replies("add", 15002)
            problem = sole_problem(cluster, "port_closed", "origin0 cannot reach origin2:15002 .* origin1 cannot reach origin2:15002")
            status = output(cluster, "status")
            assert problem["subject"] == "origin2" and not status["next"]["restart"] and status["health"]["tolerance"] == 0
            drop_replies("del", 15002)
            wait_healthy(cluster)

            drop_replies("add", 14001, "to", first.address)
            sole_problem(cluster, "link_cut", r"origin0 cannot reach origin2:14001 \(timed out\), but the reverse direction works")
            (finding,) = (one for one in output(cluster, "doctor", "--config", cluster.nodes[0].config) if one["id"] == "D12")
            assert finding["kind"] == "BAD" and "origin0 cannot reach origin2:14001" in finding["text"]
            drop_replies("del", 14001, "to", first.address)
            wait_healthy(cluster)
