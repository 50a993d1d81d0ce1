"""Upgrades from the latest release, and rollbacks to it (docs/operations/upgrade.md). test_archives.py has those with stored data."""
import os
import shutil
import subprocess

import pytest

from tests.support.harness import SLACK, Cluster, Production, random_bytes, request, wait_for
from tests.support.harness.pulls import check_pull
from tests.support.harness.released import LATEST, NEXT_VERSION, RELEASES, released_binary
from tests.support.harness.testfs import PORT, TestFs
from tests.support.harness.workload import Writers


def start(cluster, node, binary):
    cluster.kraken = binary
    node.start()
    return node


def replace(cluster, nodes, binary):
    for node in nodes:
        assert node.stop() == 0, node.log_text()[-2000:]
        start(cluster, node, binary)
        cluster.wait_ready([node])


def rollout(new, node, what):
    done = subprocess.run([new, "rollout", what, "--host", node.host], capture_output=True, text=True, timeout=60 * SLACK, check=False)
    return done.returncode, done.stdout + done.stderr


def roll_under_load(cluster, binary, writers, processes=None):
    """Replaces one process at a time. Writes must succeed in every mix of versions."""
    for process in processes or cluster.nodes + cluster.agents:
        replace(cluster, [process], binary)
        assert os.path.samefile(f"/proc/{process.running.pid}/exe", binary)
        writers.wait_for_more(5)


@pytest.mark.sanitized
def test_a_production_cluster_of_the_latest_release_is_upgraded_and_rolled_back(kraken, tmp_path):
    old = released_binary(str(tmp_path))
    with Production(old, agents=1) as cluster:
        writers = Writers(cluster.start(), threads=2, blob_bytes=2_000).start()
        for tag, binary in (("before-upgrade", kraken), ("before-rollback", old)):
            layers = [random_bytes(2_000_000, tag)]
            manifest, _ = cluster.nodes[0].push_image("team-a/app", tag, layers)
            roll_under_load(cluster, binary, writers)
            check_pull(cluster.agents[0], "team-a/app", tag, manifest, layers)
        writers.stop()
        writers.check(cluster.nodes)


def test_a_founder_of_the_latest_release_sets_the_version_and_is_refused_after_the_rollout(kraken):
    new, previous = os.path.abspath(kraken), RELEASES[LATEST]
    with Cluster(new, nodes=3) as cluster:
        old, nodes = released_binary(cluster.folder), cluster.nodes
        for node, binary in zip(nodes, (new, new, old), strict=True):
            start(cluster, node, binary)
        cluster.wait_ready()
        behind = f"origin2 runs an older binary (version {previous})"
        for node in nodes[:2]:
            assert node.status()["rollout"] == {"version": previous, "next": NEXT_VERSION, "waits_for": [behind]}
        writers = Writers(cluster, threads=2, blob_bytes=2_000).start()
        code, said = rollout(new, nodes[0], "finish")
        assert code == 1 and behind in said, (code, said)
        assert f"version {NEXT_VERSION} is blocked: {behind}" in rollout(new, nodes[0], "status")[1]
        roll_under_load(cluster, new, writers, nodes[2:])
        writers.stop()

        wait_for(lambda: "activate it with `kraken rollout finish`" in rollout(new, nodes[1], "status")[1], 30, "every node is known to be new")
        assert all(node.status()["rollout"]["version"] == previous for node in nodes)
        code, said = rollout(new, nodes[1], "finish")
        assert code == 0 and f"version {NEXT_VERSION} is active" in said, (code, said)
        for node in nodes:
            wait_for(lambda node=node: node.status()["rollout"]["version"] == NEXT_VERSION, 30, f"{node.name} knows that version {NEXT_VERSION} is in force")
        assert rollout(new, nodes[0], "finish")[0] == 0, "to say it twice is no error"

        # The released binary does not start on folders that have gone on, and is told why when it comes with an empty one.
        last = nodes[2]
        assert last.stop() == 0
        assert start(cluster, last, old).wait_exit() != 0
        assert f"the cluster version is {NEXT_VERSION}, but this binary supports up to {previous}" in last.log_text(), last.log_text()[-2000:]
        os.rename(f"{last.folder}/metadata", f"{last.folder}/kept")
        began = len(last.log_text())
        start(cluster, last, old)
        wait_for(lambda: f"{behind} than the cluster needs" in last.log_text(), 30, "the released node says why it is refused")
        wait_for(lambda: "node.listening" in last.log_text()[began:], 30, "it listens")
        assert request("GET", last.host, 14002, "/readyz").status == 503
        last.stop()
        shutil.rmtree(f"{last.folder}/metadata")
        os.rename(f"{last.folder}/kept", f"{last.folder}/metadata")
        start(cluster, last, new)
        cluster.wait_ready([last])
        writers.check(nodes)


def test_a_released_cluster_takes_a_backend_while_clients_write(kraken):
    new = os.path.abspath(kraken)
    with Cluster(new, nodes=3) as cluster:
        store = TestFs(cluster).start()
        try:
            cluster.kraken = released_binary(cluster.folder)
            cluster.start()
            writers = Writers(cluster, threads=2, blob_bytes=2_000).start()
            wait_for(lambda: writers.acknowledged()[1] > 5, 60, "tags from before the upgrade")
            cluster.node_yaml = f"backends: [{{namespace: .*, backend: {{testfs: {{addr: '{store.host}:{PORT}'}}}}}}]\n"
            for node in cluster.nodes:
                cluster.write_config(node)
                replace(cluster, [node], new)
            wait_for(lambda: rollout(new, cluster.nodes[0], "finish")[0] == 0, 60, f"version {NEXT_VERSION} is in force")
            gap = writers.stop()
            print(f"  the longest pause of a client was {gap:.1f} s", flush=True)
            # What was pushed before there was a backend is brought there when somebody asks for it.
            done = subprocess.run([new, "repair", "--backend", "--host", cluster.nodes[0].host], capture_output=True, text=True, timeout=60 * SLACK, check=False)
            assert done.returncode == 0, done.stdout + done.stderr
            for name in writers.tags:
                repository, _, tag = name.rpartition(":")
                answer = cluster.nodes[0].get_tag(name)
                here = answer.body.decode() if answer.status == 200 else None
                wait_for(lambda: store.tag(repository, tag) == here, 90, f"{name} is in the backend")  # noqa: B023 (called before the next round)
            writers.check(cluster.nodes)
        finally:
            store.stop()
