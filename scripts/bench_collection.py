"""The figures of scripts/bench collection: a repository of a million manifests is deleted, and its room comes back while clients push."""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent / "tests" / "cluster"))
from bench_consensus import cpu_seconds
from bench_figure import Figure
from kraken_cluster import Cluster, request, wait_for

REPOSITORY = "bench/old"
HOLD_SECONDS = GRACE_SECONDS = 10
PUSH_SECONDS = 15
LAYER_BYTES = 100_000


class Collection:
    """`bench` is scripts/bench.py's Bench; each tag has ten manifests."""

    def __init__(self, bench, tags: int) -> None:
        self.bench, self.tags = bench, tags


def pushes(cluster: Cluster) -> list[float]:
    """Milliseconds for each of the images that one client pushes, to the nodes in turn."""
    times: list[float] = []
    until = time.monotonic() + PUSH_SECONDS
    while (began := time.monotonic()) < until:
        cluster.nodes[len(times) % len(cluster.nodes)].push_image("bench/new", f"t{time.monotonic_ns()}", [os.urandom(LAYER_BYTES)])
        times.append((time.monotonic() - began) * 1e3)
    return times


def p99(values: list[float]) -> float:
    return statistics.quantiles(values, n=100)[-1]


def counted(cluster: Cluster, name: str) -> float:
    return sum(node.metric(f"kraken_gc_{name}_total") for node in cluster.nodes)


def files(cluster: Cluster) -> int:
    return sum(len(name) == 64 for node in cluster.nodes for _, _, names in os.walk(f"{node.folder}/blobs") for name in names)


def is_quiet(cluster: Cluster) -> bool:
    """For longer than a scrub waits after a start, the nodes take less than a fifth of a core."""
    seconds = 12
    nodes = [node.process for node in cluster.nodes]
    before = cpu_seconds(nodes)
    time.sleep(seconds)
    return cpu_seconds(nodes) - before < seconds / 5


def stop_when_walked(cluster: Cluster) -> None:
    """Else the nodes take what is filled in for something that version 1 left behind."""

    def is_walked() -> bool:
        status = request("GET", cluster.nodes[0].host, 14002, "/gc").json()
        return status["shards_looked_through"] == status["shards"]

    wait_for(is_walked, 120, "every shard was looked through")
    for node in cluster.nodes:
        node.stop()


def million(collection: Collection) -> Iterator[Figure]:
    bench = collection.bench
    # The scrub that follows a start is to be over before anything is measured.
    settings = f"  scrub_records_per_second: 1000000\ngc: {{hold: {HOLD_SECONDS}s, grace: {GRACE_SECONDS}s}}\n"
    with Cluster(bench.kraken, max_replica=2, node_yaml=settings) as cluster:
        stop_when_walked(cluster.start())
        folders = [node.folder for node in cluster.nodes]
        manifests = bench.program("fill_repository", "--repository", REPOSITORY, "--tags", str(collection.tags), *folders)["manifests"]
        os.sync()
        cluster.start()
        assert cluster.nodes[1].pull_manifest(REPOSITORY, "t0").status == 200
        wait_for(lambda: is_quiet(cluster), 600, "the nodes have looked through what they have")
        before = pushes(cluster)
        resident = [node.resident_bytes() for node in cluster.nodes]
        for node in cluster.nodes:
            Path(f"/proc/{node.process.pid}/clear_refs").write_text("5", encoding="ascii")  # its peak counts from here

        began = time.monotonic()
        subprocess.run([bench.kraken, "repo", "rm", REPOSITORY, "--yes", "--host", cluster.nodes[0].host], check=True, stdout=subprocess.DEVNULL, timeout=3600)
        deleted = time.monotonic()
        wait_for(lambda: counted(cluster, "deleted"), 600, "the first blobs go")
        steps = counted(cluster, "condemned") + counted(cluster, "deleted")
        during = pushes(cluster)
        steps = counted(cluster, "condemned") + counted(cluster, "deleted") - steps
        assert steps > 0 and counted(cluster, "deleted") < manifests, "the collection ran for as long as the pushes"
        while counted(cluster, "deleted") < manifests:
            assert time.monotonic() < deleted + 3600, "the collection ends"
            time.sleep(1)
        ended = time.monotonic()
        grown = [(node.resident_bytes(peak=True) - was) / 1e6 for node, was in zip(cluster.nodes, resident, strict=True)]
        # An image has three blobs, and a blob two copies; so has the configuration that all deleted images shared, which goes last.
        left = files(cluster) - 6 * (len(before) + len(during))
        assert left <= 2, f"{left} files are left of what was collected"
        os.sync()
        wait_for(lambda: is_quiet(cluster), 600, "the nodes rest")
        after = pushes(cluster)
        # Before the folders are removed, which takes minutes.
        yield Figure("collection/repo_rm", "s", [deleted - began])
        yield Figure("collection/space_back", "s", [ended - deleted - HOLD_SECONDS - GRACE_SECONDS], bar=300, at_most=True)
        yield Figure("collection/memory", "MB", grown, bar=50, at_most=True, judge=max)
        yield Figure("collection/steps_under_pushes", "1/s", [steps / PUSH_SECONDS])
        medians = [statistics.median(before), statistics.median(after)]
        yield Figure("collection/push_median", "ms", [statistics.median(during)], bar=1.1, peer="before and after", peer_values=medians, at_most=True)
        yield Figure("collection/push_p99", "ms", [p99(during)], bar=1, peer="the worse of both", peer_values=[p99(before), p99(after)], at_most=True, judge=max)


FIGURES = {"million": million}
