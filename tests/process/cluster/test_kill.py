"""Killed nodes lose nothing that was acknowledged (issue: what must survive)."""
import time

import pytest

from tests.support.harness import SLACK
from tests.support.harness.workload import Writers

PAUSE_SECONDS = 2 * 5  # the promise, with five-fold slack for slow machines


@pytest.mark.slow
def test_each_node_killed_in_turn_under_load(kraken, profile):
    with profile(kraken, nodes=3, max_replica=2) as cluster:
        cluster.start()
        writers = Writers(cluster).start()
        writers.wait_for_more(30)
        for node in cluster.nodes:
            node.kill()
            killed = time.monotonic()
            writers.wait_for_more(5)
            print(f"  {node.name} killed: five more pushes {time.monotonic() - killed:.2f} s later", flush=True)
            node.start()
            cluster.wait_ready([node])
            writers.wait_for_more(10)
        longest = writers.stop()
        print(f"  {writers.acknowledged()} blobs and tags acknowledged, longest pause of a writer {longest:.2f} s", flush=True)
        assert longest < PAUSE_SECONDS * SLACK
        writers.check(cluster.nodes)


def all_killed(kraken, profile, shim):
    with profile(kraken, nodes=3, max_replica=2, shim=shim) as cluster:
        cluster.start()
        writers = Writers(cluster).start()
        writers.wait_for_more(40 if shim is None else 15, seconds=300)
        for node in cluster.nodes:
            node.process.send_signal(9)
        for node in cluster.nodes:
            node.kill()
        writers.stop()
        if shim is not None:
            forgotten = [cluster.forget_unsynced(node) for node in cluster.nodes]
            print(f"  operations taken back on the nodes: {forgotten}", flush=True)
            assert sum(forgotten) > 0, "the shim saw nothing to forget: it does not work"
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        writers.check(cluster.nodes)
        print(f"  {writers.acknowledged()} blobs and tags acknowledged, all there", flush=True)


def test_all_nodes_killed_at_once(kraken, profile):
    all_killed(kraken, profile, None)


def test_all_nodes_killed_and_what_was_not_synced_forgotten(kraken, profile, tools):
    all_killed(kraken, profile, tools.forget_unsynced)
