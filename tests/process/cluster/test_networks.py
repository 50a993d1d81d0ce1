"""IPv6, reverse proxies and reused addresses."""

import json
import subprocess
from pathlib import Path

import pytest

from tests.process.swarm.test_hosts import AGENTS, NODES, Fleet, told
from tests.support.harness import Cluster, Production, random_bytes, request, wait_for, write_layout
from tests.support.harness.access import basic
from tests.support.harness.netns import Network, ip


@pytest.mark.parametrize("family", ["dual", "ipv6"])
def test_hosts_share_an_image_over_either_family(kraken, family):
    """With both families, the last agent has only IPv4. With IPv6 alone, the IPv4 addresses serve only this test's probes."""
    with Network(len(NODES) + len(AGENTS)) as network, Fleet(kraken, network) as fleet:
        addresses = {name: f"2001:db8::{index + 1}" for index, name in enumerate(fleet.hosts)}
        for name, place in fleet.hosts.items():
            hosts = "127.0.0.1 localhost\n" + "".join(f"{addresses[node]} {node}\n" for node in NODES)
            if family == "dual":
                hosts += "".join(f"{fleet.hosts[node].address} {node}\n" for node in NODES)
            else:
                ip("-n", place.name, "route", "del", f"{network.net}.0/24")
                ip("-n", place.name, "route", "add", f"{network.net}.254", "dev", "eth0")
            if (family, name) != ("dual", AGENTS[-1]):
                ip("-n", place.name, "addr", "add", f"{addresses[name]}/64", "dev", "eth0", "nodad")
            Path(fleet.folder, f"etc{name}", "hosts").write_text(hosts)
            Path(fleet.folder, f"etc{name}", "host.conf").write_text("multi on\n")
        for process in fleet.nodes + fleet.agents:
            process.environment = {"KRAKEN_HOST": "0.0.0.0"}
        fleet.start()
        write_layout(f"{fleet.folder}/image", [random_bytes(24 << 20, 1)])
        fleet.run(AGENTS[0], "push", f"{fleet.folder}/image", f"[{addresses[NODES[0]]}]:5000/app:v1")
        for name, agent in zip(AGENTS, fleet.agents, strict=True):
            fleet.run(name, "pull", "[::1]:16000/app:v1", f"{fleet.folder}/pulled-{name}")
            assert told(agent)[0] == (agent.host if family == "dual" else addresses[name])
        assert fleet.agents[-1].metric("kr_p2p_received_bytes_total", **{"from": "peer"}) > 0


def test_forwarded_headers_count_only_from_a_trusted_proxy(kraken):
    with Network(2) as network, Production(kraken, nodes=1, agents=0, settings={"http": {"trusted_proxies": [network.places[0].address]}}) as cluster:
        (node,), (proxy, stranger) = cluster.nodes, network.places
        node.host = f"{network.net}.254"
        cluster.write_config(node)
        cluster.start()

        def get(place, path, client="192.0.2.1", login=None, scheme="http"):
            headers = {"X-Forwarded-For": client, "X-Forwarded-Proto": "https", "X-Forwarded-Host": "images.example", **(login or {})}
            options = [f"-H{name}: {value}" for name, value in headers.items()]
            return subprocess.check_output([*place.prefix, "curl", "-ski", "--noproxy", "*", *options, f"{scheme}://{node.host}:15000{path}"], text=True)

        assert 'realm="https://images.example/token"' in get(proxy, "/v2/")
        assert "this port speaks TLS" in get(stranger, "/v2/") and "images.example" not in get(stranger, "/v2/", scheme="https")
        guesses = iter(range(1000))
        wait_for(lambda: " 429 " in get(proxy, "/token", login=basic("alice", f"wrong{next(guesses)}")), 60, "the guesses are throttled")
        assert " 200 " in get(proxy, "/token", "192.0.2.2", basic("alice"))


def test_an_agent_ignores_another_cluster_at_a_nodes_address(kraken):
    with Cluster(kraken, nodes=3, agents=1) as cluster, Cluster(kraken, nodes=1, agents=0) as other:
        (agent,), lost, (stranger,) = cluster.start().agents, cluster.nodes[2], other.nodes
        tags = [f"v{i}" for i in range(20)]  # each is read from the node that its name selects
        for tag in tags:
            cluster.nodes[0].push_image("app", tag, [b"layer"])
        wait_for(lambda: any(json.loads(path.read_text())["cluster"] for path in Path(agent.folder).rglob("_nodes")), 90, "the agent knows its cluster")
        lost.stop()
        Path(stranger.config).write_text(Path(stranger.config).read_text().replace(stranger.host, lost.host))
        stranger.host = lost.host
        other.start()
        assert request("GET", lost.host, 15000, "/v2/app/manifests/v0").status == 404
        agent.stop()
        cluster.wait_ready([agent.start()])
        assert [agent.registry("GET", f"/v2/app/manifests/{tag}").status for tag in tags] == [200] * len(tags)
