"""Deleting a large repository: how long garbage collection takes, and how much it slows pushes down."""

import contextlib
import os
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence

from bench.clients import ADMIN_PORT, Result
from bench.context import Context
from bench.figure import Figure, Summary, versus_release
from bench.sampling import column, interleave
from bench.usage import busy_cores, reset_peak_memory
from tests.harness import Cluster, request, wait_for

REPOSITORY = "bench/old"
# The first line continues the `blobs` section. It lets the startup scrub finish before anything is measured.
SETTINGS = "  scrub_records_per_second: 1000000\ngc: {hold: 10s, grace: 10s}\n"
QUIET_SECONDS = 12  # longer than the delay of the startup scrub
PUSH_SECONDS = 20
TIMEOUT_SECONDS = 3600


def wait_until_quiet(cluster: Cluster) -> None:
    wait_for(lambda: busy_cores(cluster.nodes, QUIET_SECONDS) < 0.2, 600, "the nodes are idle")
    os.sync()


@contextlib.contextmanager
def filled_cluster(context: Context, kraken: str) -> Iterator[tuple[Cluster, int]]:
    """Yield an idle cluster and the number of manifests in REPOSITORY."""

    def scanned() -> bool:
        status = request("GET", cluster.nodes[0].host, ADMIN_PORT, "/gc").json()
        return bool(status["shards_looked_through"] == status["shards"])

    with Cluster(kraken, max_replica=2, node_yaml=SETTINGS) as cluster:
        cluster.start()
        wait_for(scanned, 120, "the initial scan is done")  # or it would treat the new rows as leftovers of cluster version 1
        for node in cluster.nodes:
            node.stop()
        filled = context.clients.run("fill_repository", *(node.folder for node in cluster.nodes), repository=REPOSITORY, tags=context.options.old_tags)
        os.sync()
        cluster.start()
        assert cluster.nodes[1].pull_manifest(REPOSITORY, "t0").status == 200
        wait_until_quiet(cluster)
        yield cluster, filled["manifests"]


class MemoryGrowth:
    """Each node's peak resident memory, above its level at construction."""

    def __init__(self, cluster: Cluster) -> None:
        self.before = {node: node.resident_bytes() for node in cluster.nodes}
        for node in cluster.nodes:
            reset_peak_memory(node)

    def figure(self, name: str) -> Figure:
        growth = [(node.resident_bytes(peak=True) - before) / 1e6 for node, before in self.before.items()]
        return Figure(name, "MB", growth, target=50, at_most=True, summary=max)


def delete_command(cluster: Cluster) -> list[str]:
    return [cluster.kraken, "repo", "rm", REPOSITORY, "--yes", "--host", cluster.nodes[0].host]


def collected(cluster: Cluster) -> float:
    return sum(node.metric("kraken_gc_deleted_total") for node in cluster.nodes)


def wait_slowly(condition: Callable[[], bool]) -> None:
    """Like `wait_for`, whose frequent scrapes would load the nodes."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"garbage collection took more than {TIMEOUT_SECONDS} s"
        time.sleep(0.5)


def million(context: Context) -> Iterator[Figure]:
    """One run per binary, timed from the start of `kraken repo rm`, including hold and grace."""

    def measure(kraken: str) -> Result:
        with filled_cluster(context, kraken) as (cluster, manifests):
            memory, start = MemoryGrowth(cluster), time.monotonic()
            subprocess.run(delete_command(cluster), stdout=subprocess.DEVNULL, timeout=TIMEOUT_SECONDS, check=True)
            deleted = time.monotonic()
            wait_slowly(lambda: collected(cluster) >= manifests)
            result = {"rate": manifests / (deleted - start), "seconds": time.monotonic() - start, "memory": memory.figure("collection/memory")}
            # The config blob that all images shared is collected one hold and grace later.
            files = sum(len(name) == 64 for node in cluster.nodes for _, _, names in os.walk(f"{node.folder}/blobs") for name in names)
            assert files <= 2, f"{files} blob files remain"
            return result

    results = interleave(measure, context.binaries(), 1)
    yield versus_release("collection/space_back", "s", column(results, "seconds"), at_most=True)
    yield versus_release("collection/repo_rm", "1/s", column(results, "rate"))
    yield results[0][0]["memory"]


def push_latencies(cluster: Cluster) -> list[float]:
    """Milliseconds per 100 KB image, pushed by one client to each node in turn."""
    latencies: list[float] = []
    deadline = time.monotonic() + PUSH_SECONDS
    while (start := time.monotonic()) < deadline:
        cluster.nodes[len(latencies) % 3].push_image("bench/new", f"t{time.monotonic_ns()}", [os.urandom(100_000)])
        latencies.append((time.monotonic() - start) * 1e3)
    return latencies


def push_during_collection(cluster: Cluster, head_start: int) -> tuple[list[float], float]:
    """Push once `head_start` blobs are collected, then interrupt the deletion. Also returns the blobs collected per second."""
    goal = collected(cluster) + head_start
    with subprocess.Popen(delete_command(cluster), stdout=subprocess.DEVNULL) as deletion:
        try:
            wait_slowly(lambda: collected(cluster) >= goal or deletion.poll() is not None)
            before = collected(cluster)
            latencies = push_latencies(cluster)
            progress = collected(cluster) - before
            assert deletion.poll() is None, "the deletion ended before the pushes did; raise --old-tags or lower --runs"
            assert progress > 0, "nothing was collected during the pushes"
        finally:
            deletion.terminate()
    return latencies, progress / PUSH_SECONDS


def p99(values: Sequence[float]) -> float:
    return statistics.quantiles(values, n=100)[-1]


def pushes(context: Context) -> Iterator[Figure]:
    """The host drifts by more than the target allows, so each run is compared with the idle runs before and after it."""
    busy, rates = [], []
    with filled_cluster(context, context.kraken) as (cluster, manifests):
        idle = [push_latencies(cluster)]
        memory = MemoryGrowth(cluster)
        for _ in range(context.runs):
            latencies, rate = push_during_collection(cluster, manifests // 100)
            busy.append(latencies)
            rates.append(rate)
            wait_until_quiet(cluster)
            idle.append(push_latencies(cluster))
        yield memory.figure("collection/memory_under_pushes")

    def slowdown(name: str, of_run: Summary, of_neighbors: Summary, target: float) -> Iterator[Figure]:
        ours, baseline = list(map(of_run, busy)), list(map(of_run, idle))
        yield Figure(f"{name}_ms", "ms", ours, baseline, peer="idle")
        yield Figure(name, "x", [value / of_neighbors(baseline[run : run + 2]) for run, value in enumerate(ours)], target=target, at_most=True)

    yield Figure("collection/blobs_under_pushes", "1/s", rates)
    yield from slowdown("collection/push_median", statistics.median, statistics.mean, 1.1)
    yield from slowdown("collection/push_p99", p99, max, 1)
