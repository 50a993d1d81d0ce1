"""Health follows what clients and peers experience, whatever the cause."""

import os
import socket
import time
from types import SimpleNamespace

import pytest

from tests.process.diagnosis.checks import SMALL, sole_problem, wait_healthy
from tests.process.diagnosis.test_firewall import Isolated
from tests.support.harness import Production, wait_for
from tests.support.harness.client import SECURE
from tests.support.harness.health import check_fault, check_recovery
from tests.support.harness.netns import Network, ip


def counted(process, result: str) -> float:
    return process.metric("kraken_client_requests_total", result=result)


@pytest.mark.cluster(agents=1, settings=SMALL)
def test_a_failing_upstream_is_reported_while_other_pulls_work(cluster: Production) -> None:
    (agent,) = cluster.agents
    cluster.nodes[0].push_image("team-a/app", "v1", [b"layer"])

    def pull() -> None:
        assert agent.pull_manifest("team-a/app", "v1").status == 200
        cluster.upstream.image(tag := os.urandom(8).hex(), [b"upstream layer"])
        assert agent.pull_manifest("upstream/app", tag).status == 200

    wait_healthy(cluster)
    cluster.upstream.fault = "limited"
    assert agent.registry("GET", "/v2/upstream/app/tags/list").status == 503
    assert agent.pull_manifest("team-a/app", "v1").status == 200
    assert counted(agent, "failed") == 0, "a tag list is no pull"
    check_fault(cluster.nodes, [pull])
    status = cluster.run("status")
    assert status.returncode == 4 and "pulls are failing" in status.stdout.splitlines()[0], status.stdout
    assert f"on {agent.name}; the commonest error is: HTTP 503" in status.stdout and "429" in status.stdout, status.stdout
    assert counted(agent, "failed") >= 3

    # The report survives the node that received it.
    informed = next(node for node in cluster.nodes if node.metric("kraken_problems", code="pulls_failing", severity="page"))
    informed.kill()
    cluster.wait_ready([informed.start()])
    wait_for(lambda: check_fault(cluster.nodes, [pull]) or "pulls_failing" in str(informed.status()["problems"]), 60, "the agent reports again")
    cluster.upstream.fault = None
    check_recovery(cluster.nodes, [pull])
    assert cluster.run("status").returncode == 0


@pytest.mark.cluster(nodes=1, agents=1, settings=SMALL, upstream_link={"latency": 0.5})
def test_mistakes_and_slowness_are_no_failures(cluster: Production) -> None:
    (node,), (agent,) = cluster.nodes, cluster.agents
    _, (layer,) = node.push_image("team-a/app", "v1", [os.urandom(16 << 20)])
    absent = "sha256:" + "0" * 64
    for process in (node, agent):
        for path in ("team-a/app/manifests/typo", f"team-a/app/blobs/{absent}", "team-a/app/blobs/sha256:short"):
            assert 400 <= process.registry("GET", f"/v2/{path}").status < 500
    assert node.registry("POST", f"/v2/team-a/app/blobs/uploads/?digest={absent}", body=b"other").status == 400
    assert node.registry("PUT", "/v2/team-a/app/manifests/v2", body=b"{}", tls=cluster.no_certificate).status == 401
    assert node.registry("PUT", f"/tags/team-a%2Fapp:v2/digest/{absent}").status == 500

    download = f"GET /v2/team-a/app/blobs/{layer} HTTP/1.1\r\nHost: localhost\r\n\r\n"
    upload = f"POST /v2/team-a/app/blobs/uploads/?digest={absent} HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 99\r\n\r\n"
    for process, text in ((agent, download), (node, download), (node, upload)):
        before = counted(process, "client_error")
        plain = socket.create_connection((process.host, process.registry_port), timeout=60)
        with cluster.ci.wrap_socket(plain, server_hostname=node.host) if process is node else plain as connection:
            connection.sendall(text.encode())
            assert connection.recv(12)[9:] in (b"100", b"200")
        wait_for(lambda process=process, before=before: counted(process, "client_error") > before, 30, "the hangup counts as the client's")

    cluster.upstream.image("slow", [b"layer"])
    start = time.monotonic()
    assert agent.pull_manifest("upstream/app", "slow").status == 200
    assert time.monotonic() - start > 0.9, "slower than the agent's first lookup"
    assert counted(node, "failed") == counted(agent, "failed") == 0


def test_a_closed_peer_port_is_reported_until_it_opens(kraken: str) -> None:
    with Network(3) as network:
        subnet = SimpleNamespace(prefix=network.net, close=lambda: None)
        with Isolated(kraken, nodes=1, settings=SMALL, subnet=subnet) as cluster:
            for process, place in zip(cluster.nodes + cluster.agents, network.places, strict=True):
                process.host, process.prefix = place.address, place.prefix
                cluster.write_config(process)
            (node,) = cluster.start().nodes

            def drop_replies(verb: str) -> None:
                for place in network.places[1:]:
                    ip("-n", place.name, "rule", verb, "ipproto", "tcp", "sport", "16001", "blackhole")

            drop_replies("add")
            _, layers = node.push_image("team-a/app", "v1", [os.urandom(2 << 20) for _ in range(3)])
            for agent in cluster.agents:
                SECURE[agent.host] = cluster.ci
                cluster.cleanup.callback(SECURE.pop, agent.host)
                for layer in layers:
                    agent.pull_blob("team-a/app", layer)
            sole_problem(cluster, "peers_failing", "allow TCP port 16001")
            drop_replies("del")
            wait_for(lambda: not node.status()["problems"], 60, "the problem ends without another pull", interval=0.5)


@pytest.mark.cluster(nodes=1, agents=0, settings=SMALL | {"backends": []})
def test_deleting_an_image_ends_the_problem_of_its_lost_layer(cluster: Production) -> None:
    (node,) = cluster.nodes
    manifest, (layer,) = node.push_image("team-a/app", "v1", [os.urandom(200_000)])
    assert cluster.run("repair").returncode == 0  # so the loss comes after the first scan, and long before the next
    os.remove(node.blob_file(layer))
    assert node.registry("GET", f"/v2/team-a/app/blobs/{layer}").status >= 500
    sole_problem(cluster, "no_copy", layer)
    assert node.registry("DELETE", f"/v2/team-a/app/manifests/{manifest}").status == 202
    wait_for(lambda: not node.status()["problems"], 60, "the problem ends", interval=0.5)
