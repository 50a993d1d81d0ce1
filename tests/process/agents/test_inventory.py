"""`kraken agents`, and the figures of the last hour. Unit tests cover the times after which an agent is missing."""

import json
from typing import Any

import pytest

from tests.support.harness import Production, random_bytes, wait_for


def listing(cluster: Production, *options: str) -> Any:
    done = cluster.run("agents", *options, "-o", "json")
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def states(cluster: Production) -> list[str]:
    return [agent["state"] for agent in listing(cluster, "--sort", "name")["agents"]]


def restart_with_missing(cluster: Production, name: str) -> None:
    """Restarts the nodes as if the agent had been silent for five minutes."""
    for node in cluster.nodes:
        assert node.stop() == 0
        (path,) = node.find("**/agents.json")
        record = json.loads(path.read_text())
        for agent in record["agents"]:
            if agent["name"] == name:
                agent.update(state="missing", heard_s=300)
        path.write_text(json.dumps(record))
    cluster.wait_ready([node.start() for node in cluster.nodes])


@pytest.mark.sanitized
@pytest.mark.cluster(agents=3)
def test_stopped_and_missing_agents_outlast_a_restart_and_are_named(cluster: Production) -> None:
    running, stopped, killed = cluster.agents
    digest, _ = cluster.nodes[0].push_image("team-a/app", "v1", [random_bytes(1000, 1)])
    wait_for(lambda: states(cluster) == ["ready"] * 3, 40, "all agents have reported")
    assert stopped.stop() == 0
    killed.kill()
    assert states(cluster)[1] == "stopped"
    restart_with_missing(cluster, killed.name)
    assert running.api("POST", "/x/heartbeat").status == 200

    expected = {"ready": 1, "stopped": 1, "missing": 1}
    wait_for(lambda: cluster.nodes[1].status()["agent_states"] == expected, 40, "status counts each agent once")
    assert states(cluster) == ["ready", "stopped", "missing"]
    assert listing(cluster)["versions"] == {cluster.nodes[0].status()["nodes"][0]["version"]: 3}
    assert sum(node.metric("kraken_fleet_agents", state="missing") for node in cluster.nodes) == 1
    assert [agent["address"] for agent in listing(cluster, "--state", "missing")["agents"]] == [killed.host]
    assert "2 more; continue with --offset 1" in cluster.run("agents", "--limit", "1").stdout
    assert cluster.run("agents", "--state", "dead").returncode == 2
    wait_for(lambda: cluster.nodes[0].status()["health"]["state"] == "ok", 40, "a missing agent leaves the cluster healthy")

    for command in (("where", digest), ("block", digest, "--reason", "test"), ("unblock", digest)):
        done = cluster.run(*command)
        is_named = command[0] != "unblock"  # The missing agent has never heard of the block.
        assert (done.returncode, killed.name in done.stdout) == (8 if is_named else 0, is_named), done
        assert stopped.name not in done.stdout
    job = json.loads(cluster.run("preheat", "start", "team-a/app:v1", "--agents", "all", "--detach", "-o", "json").stdout)["jobs"][0]
    assert (job["of"], job["missing"]) == (2, [f"{killed.name} ({killed.host})"])

    cluster.nodes[2].kill()
    done = cluster.run("agents")
    assert done.returncode == 8 and "cannot see the agents of: origin2" in done.stdout, done


def test_what_a_mirror_saved_outlasts_restarts(cluster: Production) -> None:
    size = 2 << 20
    layer = random_bytes(size, 2)
    cluster.upstream.image("v1", [layer])
    agent = cluster.agents[0]
    wait_for(lambda: states(cluster) == ["ready"] * 2, 40, "all agents have reported")
    for _ in range(5):
        (descriptor,) = agent.pull_manifest("upstream/app", "v1").json()["layers"]
        assert agent.pull_blob("upstream/app", descriptor["digest"]) == layer
    assert agent.stop() == 0

    before = cluster.nodes[0].status()["savings"]
    figures = ("received_bytes", "cache_bytes", "peer_bytes", "node_bytes", "upstream_bytes", "spared_bytes")
    assert [round(before[name] / size, 1) for name in figures] == [5, 4, 0, 0, 1, 4]
    text = cluster.run("status").stdout
    assert "hosts received 10.0 MB: 80% from their caches, 0% from peers, 0% from nodes, 20% from upstreams" in text
    assert "upstreams sent 2.0 MB and were spared 8.0 MB" in text

    for node in cluster.nodes:
        assert node.stop() == 0
    cluster.wait_ready([process.start() for process in (*cluster.nodes, agent)])
    after = cluster.nodes[0].status()["savings"]
    assert [after[name] for name in figures] == [before[name] for name in figures]
    assert after["counted_s"] > before["counted_s"]
    cluster.nodes[1].kill()
    assert "without the share of origin1" in cluster.run("status").stdout
