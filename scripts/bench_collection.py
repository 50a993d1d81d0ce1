"""The figures of scripts/bench collection: a repository of a million manifests is deleted, and its room comes back while clients push."""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent / "tests" / "cluster"))
from bench_consensus import cpu_seconds
from bench_figure import Figure
from kraken_cluster import Cluster, request, wait_for

REPOSITORY = "bench/old"
HOLD_SECONDS = GRACE_SECONDS = 10
PUSH_SECONDS = 20
LAYER_BYTES = 100_000

Summary = Callable[[list[float]], float]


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


def remove_repository(bench, cluster: Cluster) -> subprocess.Popen[bytes]:
    return subprocess.Popen([bench.kraken, "repo", "rm", REPOSITORY, "--yes", "--host", cluster.nodes[0].host], stdout=subprocess.DEVNULL)


def pushes_at_rest(cluster: Cluster) -> list[float]:
    wait_for(lambda: is_quiet(cluster), 600, "the nodes rest")
    os.sync()
    return pushes(cluster)


def pushes_under_collection(bench, cluster: Cluster, manifests: int) -> tuple[list[float], float]:
    """They begin when removal and collection have taken that many at full speed; with the blobs a second that went under them."""
    enough = counted(cluster, "deleted") + manifests
    with remove_repository(bench, cluster) as removal:
        try:
            while (before := counted(cluster, "deleted")) < enough:
                assert removal.poll() is None, "the repository lasts for all turns"
                time.sleep(1)
            times = pushes(cluster)
            collected = counted(cluster, "deleted") - before
            assert collected > 0 and removal.poll() is None, "removal and collection ran for as long as the pushes"
        finally:
            removal.terminate()
    return times, collected / PUSH_SECONDS


def beside_neighbours(name: str, of: Summary, during: list[list[float]], without: list[list[float]], both: Summary, bar: float) -> Iterator[Figure]:
    """Each run under collection over `both` of the run before and the run after it."""
    ours, others = [of(times) for times in during], [of(times) for times in without]
    yield Figure(f"collection/push_{name}_ms", "ms", ours, peer="without", peer_values=others)
    yield Figure(f"collection/push_{name}", "x", [one / both(others[turn : turn + 2]) for turn, one in enumerate(ours)], bar=bar, at_most=True)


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
        without = [pushes_at_rest(cluster)]
        resident = [node.resident_bytes() for node in cluster.nodes]
        for node in cluster.nodes:
            Path(f"/proc/{node.process.pid}/clear_refs").write_text("5", encoding="ascii")  # its peak counts from here

        # A machine's speed changes by more than the bar within minutes, so each run has one without collection on either side.
        during, rates = [], []
        for _ in range(bench.runs):
            times, rate = pushes_under_collection(bench, cluster, manifests // 100)
            during.append(times)
            rates.append(rate)
            without.append(pushes_at_rest(cluster))
        began, left = time.monotonic(), manifests - counted(cluster, "deleted")
        assert remove_repository(bench, cluster).wait(3600) == 0
        deleted = time.monotonic()
        while counted(cluster, "deleted") < manifests:
            assert time.monotonic() < deleted + 3600, "the collection ends"
            time.sleep(1)
        ended = time.monotonic()
        grown = [(node.resident_bytes(peak=True) - was) / 1e6 for node, was in zip(cluster.nodes, resident, strict=True)]
        # An image has three blobs, and a blob two copies; so has the configuration that all deleted images shared, which goes last.
        kept = files(cluster) - 6 * sum(map(len, without + during))
        assert kept <= 2, f"{kept} files are left of what was collected"
        # Before the folders are removed, which takes minutes.
        yield Figure("collection/repo_rm", "1/s", [left / (deleted - began)])
        yield Figure("collection/space_back", "s", [ended - deleted - HOLD_SECONDS - GRACE_SECONDS], bar=300, at_most=True)
        yield Figure("collection/memory", "MB", grown, bar=50, at_most=True, judge=max)
        yield Figure("collection/blobs_under_pushes", "1/s", rates)
        yield from beside_neighbours("median", statistics.median, during, without, statistics.mean, 1.1)
        yield from beside_neighbours("p99", p99, during, without, max, 1)


FIGURES = {"million": million}
