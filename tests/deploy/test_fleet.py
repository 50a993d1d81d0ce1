"""What installed hosts rely on: the cluster's list of registries, renewal after an absence, and restarts between pulls."""

import json
import signal
import struct
from pathlib import Path

import pytest

from tests.support.harness import OCI_MANIFEST, Cluster, digest_of, request, wait_for
from tests.support.harness.production import Production
from tests.support.harness.upstream import Upstream


@pytest.mark.sanitized
def test_mirrors_are_reloaded_and_never_mix(kraken):
    with Production(kraken, nodes=1, agents=1) as cluster:
        node, agent, host = cluster.nodes[0], cluster.agents[0], f"{cluster.subnet.prefix}.203"
        upstream = Upstream(host, 5000)
        cluster.cleanup.callback(upstream.close)
        cluster.start()
        theirs, (ours, _) = upstream.image("v1", [b"theirs"]), node.push_image("app", "v1", [b"ours"])

        def resolve(name, reference="v1", **headers):
            answer = agent.registry("GET", f"/v2/{name}/manifests/{reference}", headers={"Accept": OCI_MANIFEST, **headers})
            return digest_of(answer.body) if answer.status == 200 else answer.status

        def reload(mirrors):
            cluster.settings["registry"] = {"names": ["own.test"], "mirrors": mirrors}
            cluster.write_config(node)
            node.process.send_signal(signal.SIGHUP)
            wait_for(lambda: len(json.loads(agent.registry("GET", "/registries").body)["registries"]) == 1 + len(mirrors), 30, "the list is reloaded")

        assert resolve("app", "v1?ns=other.test") == 404
        assert resolve("app", "v1?ns=other.test", **{"Kraken-Upstream-Only": "true"}) == 404
        assert resolve("kraken--mirror/other.test/app") == resolve("app", Host="[::ffff:127.0.0.1]:16000") == 404

        reload([f"http://{host}:5000", "*"])
        assert resolve("app", f"v1?ns={host}:5000") == resolve(f"kraken--mirror/{host}__5000/app") == theirs
        assert agent.pull_blob(f"kraken--mirror/{host}__5000/app", digest_of(b"theirs")) == b"theirs"
        assert [resolve(f"kraken--digests/{host}__5000/app", reference) for reference in ("v1", theirs)] == [404, theirs]
        assert [resolve("app", f"v1?ns={name}") for name in ("own.test", f"{node.host}:5000", "third.test")] == [ours, ours, 404]

        reload(["*"])
        assert resolve("uncached", f"v1?ns={host}:5000") == resolve(f"ns--{host}-5000/uncached") == 404


def test_an_absent_agent_renews_within_the_grace_period_unless_revoked(kraken, tools):
    with Production(kraken, nodes=1, agents=4, settings={"enrollment": {"grace": "720h"}}) as cluster:
        cluster.start()
        node, (with_token, without_token, revoked, late) = cluster.nodes[0], cluster.agents
        assert cluster.run("cert", "revoke", f"agent:{revoked.name}").returncode == 0
        without_token.environment.clear()
        clock = Path(cluster.folder, "clock")

        def boot_after(days, *agents):
            for process in [*cluster.agents, node]:
                process.kill()
                process.environment |= {"LD_PRELOAD": tools.nemesis_shim, "NEMESIS_CONTROL": str(clock)}
            clock.write_bytes(struct.pack("qq", days * 86400, 0))
            for process in [*agents, node]:
                process.start()

        boot_after(30, with_token, without_token, revoked)
        assert revoked.wait_exit() == 3 and "was revoked" in revoked.log_text()
        wait_for(lambda: node.log_text().count("its expired certificate") == 2, 60, "both have renewed")
        digest = node.push_blob("app", b"layer")
        cluster.wait_ready([with_token, without_token])
        for agent in (with_token, without_token):
            wait_for(lambda agent=agent: agent.registry("GET", f"/v2/app/blobs/{digest}").body == b"layer", 30, "it serves pulls")
        boot_after(38, late)
        assert late.wait_exit() == 3 and "enrollment.grace has passed" in late.log_text()


def test_a_stopping_agent_serves_running_pulls_up_to_a_limit(kraken):
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        agent = cluster.agents[0]
        Path(agent.config).write_text(Path(agent.config).read_text().replace("agent:\n", "agent:\n  drain: 4s\n", 1))
        digest = cluster.start().nodes[0].push_blob("app", b"layer")
        agent.pull_blob("app", digest)
        agent.process.terminate()
        with pytest.raises(ConnectionError):
            wait_for(lambda: agent.pull_blob("app", digest) != b"layer", 30, "the agent has stopped")
        assert agent.wait_exit() == 0 and "agent.pulls_interrupted" in agent.log_text()


@pytest.mark.full
def test_nodes_stay_in_the_load_balancer_while_some_shards_have_no_leader(kraken):
    with Cluster(kraken, nodes=5, shards=32) as cluster:
        nodes = cluster.start().nodes

        def serving():
            return [request("GET", node.host, 14002, "/servingz").status for node in nodes if node.alive()]

        assert serving() == [200] * 5
        for node in nodes[3:]:
            node.kill()
        wait_for(lambda: not all(node.is_ready() for node in nodes[:3]), 60, "a shard has no leader")
        assert serving() == [200] * 3
        for node in nodes[1:3]:
            node.kill()
        wait_for(lambda: serving() == [503], 60, "an isolated node leaves")
