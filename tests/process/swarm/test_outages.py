"""While a reachable node holds a blob, every pull of it completes."""

import contextlib
import re
from pathlib import Path

import pytest

from tests.support.harness import Connection, announce, answers, infohash_of, random_bytes, request, wait_for

REPOSITORY = "team-a/app"
FALLBACK = "kraken_p2p_fallback_bytes_total"


@pytest.mark.cluster(agents=1)
def test_departed_seeders_do_not_block_a_layer(cluster):
    node, layer = cluster.nodes[0], random_bytes(3_000_000, 1)
    digest = node.push_blob(REPOSITORY, layer)
    infohash = infohash_of(request("GET", node.host, 15003, f"/namespace/team-a%2Fapp/blobs/{digest}/metainfo").json())
    for number in range(1, 121):
        assert announce(node, digest, infohash, number, True, ip=f"{cluster.subnet.prefix}.99", port=number).status == 200
    assert cluster.agents[0].pull_blob(REPOSITORY, digest, timeout=40) == layer


@pytest.mark.cluster(agents=1, agent_yaml="p2p: {encryption: 'off'}\n")
def test_an_agent_that_no_peer_accepts_pulls_over_http(cluster):
    agent, layer = cluster.agents[0], random_bytes(9_000_001, 2)
    digest = cluster.nodes[0].push_blob(REPOSITORY, layer)
    assert agent.pull_blob(REPOSITORY, digest, timeout=40) == layer
    wait_for(lambda: agent.metric(FALLBACK) == len(layer), 30, "the fallback is counted")
    wait_for(lambda: b"remove its `p2p.encryption: off`" in agent.api("GET", "/readiness").body, 30, "the agent says why")
    for node in cluster.nodes:
        node.kill()
    assert agent.pull_blob(REPOSITORY, digest) == layer, "it is cached like any other"


@pytest.mark.cluster(agents=1)
def test_an_agent_that_reaches_no_tracker_pulls_over_http(cluster):
    agent, layer = cluster.agents[0], random_bytes(300_000, 6)
    digest = cluster.nodes[0].push_blob(REPOSITORY, layer)
    agent.stop()
    with open(agent.config, "a") as config:
        config.write(f"tracker: {{hosts: ['{cluster.subnet.prefix}.99:15003']}}\n")
    agent.start()
    wait_for(lambda: answers(agent.host, 16002, "/health"), 30, "the agent listens")
    assert agent.pull_blob(REPOSITORY, digest, timeout=40) == layer


@pytest.mark.cluster(agents=1, settings={"http": {"connections_max": 16}})
def test_idle_connections_do_not_fill_the_tracker(cluster):
    layer = random_bytes(3_000_000, 3)
    digest = cluster.nodes[0].push_blob(REPOSITORY, layer)
    with contextlib.ExitStack() as idle:
        for node in cluster.nodes * 40:
            connection = idle.enter_context(contextlib.closing(Connection(node.host, 15003, cluster.ci)))
            connection.request("GET", "/health")
            response = connection.getresponse()
            assert (response.status, bool(response.read())) == (200, True)
        assert cluster.agents[0].pull_blob(REPOSITORY, digest) == layer


@pytest.mark.cluster(agents=1)
def test_an_agent_outlives_the_only_node_that_it_was_given(cluster):
    agent, (given, other, _) = cluster.agents[0], cluster.nodes
    layers = [random_bytes(3_000_000, seed) for seed in (4, 5)]
    digests = [other.push_blob(REPOSITORY, layer) for layer in layers]
    stored = wait_for(lambda: next(iter(agent.find("**/_nodes")), None), 60, "the agent stores the list of nodes")
    agent.stop()
    stored.write_text("{ corrupt")
    config = Path(agent.config)
    config.write_text(re.sub(r'"hosts": \[.*\]', f"hosts: [{given.host}]", config.read_text()))
    agent.start()
    wait_for(lambda: other.host in stored.read_text(), 60, "the agent learns the other nodes")

    given.stop()
    assert agent.pull_blob(REPOSITORY, digests[0]) == layers[0]
    agent.kill()
    cluster.wait_ready([agent.start()])
    assert agent.pull_blob(REPOSITORY, digests[1]) == layers[1]
