"""Deleting a large repository: how long garbage collection takes, and how much it slows pushes down."""

import contextlib
import os
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor

from bench.clients import ADMIN_PORT, Result
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.sampling import column, interleave
from bench.usage import busy_cores, reset_peak_memory
from tests.support.harness import Cluster, request, wait_for

REPOSITORY = "bench/old"
# The first line continues the `blobs` section. It lets the startup scrub finish before anything is measured.
SETTINGS = "  scrub_records_per_second: 1000000\ngc: {{hold: {0}s, grace: {0}s}}\n"
QUIET_SECONDS = 12  # longer than the delay of the startup scrub
PUSH_SECONDS = 10
CLIENTS = 4  # that measure the capacity
SHORT_GRACE = 2  # seconds; time spent waiting for hold and grace would flatter both ratios
TIMEOUT_SECONDS = 3600


def wait_until_quiet(cluster: Cluster) -> None:
    wait_for(lambda: busy_cores(cluster.nodes, QUIET_SECONDS) < 0.2, 600, "the nodes are idle")
    os.sync()


@contextlib.contextmanager
def filled_cluster(context: Context, kraken: str, grace_seconds: int = 10) -> Iterator[tuple[Cluster, int]]:
    """Yield an idle cluster and the number of manifests in REPOSITORY."""

    def scanned() -> bool:
        status = request("GET", cluster.nodes[0].host, ADMIN_PORT, "/gc").json()
        return bool(status["shards_looked_through"] == status["shards"])

    with Cluster(kraken, max_replica=2, node_yaml=SETTINGS.format(grace_seconds)) as cluster:
        cluster.start()
        wait_for(scanned, 120, "the initial scan is done")  # or it would scan the new rows during the measurement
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


def push(cluster: Cluster, number: int, due: float) -> float:
    """Pushes a 100 KB image. Returns the milliseconds since it was due."""
    cluster.nodes[number % 3].push_image("bench/new", f"t{time.monotonic_ns()}", [os.urandom(100_000)])
    return (time.monotonic() - due) * 1e3


def capacity(cluster: Cluster) -> float:
    """Pushes per second by clients that never pause."""
    deadline = time.monotonic() + PUSH_SECONDS

    def client(first: int) -> int:
        count = 0
        while time.monotonic() < deadline:
            push(cluster, first + count, 0)
            count += 1
        return count

    with ThreadPoolExecutor(CLIENTS) as pool:
        return sum(pool.map(client, range(CLIENTS))) / PUSH_SECONDS


def push_p90(cluster: Cluster, rate: float, is_over: Callable[[], bool]) -> float:
    """Pushes start at a fixed rate, however long earlier ones take."""
    started: list[Future[float]] = []
    with ThreadPoolExecutor(32) as pool:
        due = time.monotonic()
        while not is_over():
            started.append(pool.submit(push, cluster, len(started), due))
            due += 1 / rate
            time.sleep(max(0, due - time.monotonic()))
    return statistics.quantiles((one.result() for one in started), n=10)[-1]


def idle_p90(cluster: Cluster, rate: float) -> float:
    deadline = time.monotonic() + PUSH_SECONDS
    return push_p90(cluster, rate, lambda: time.monotonic() > deadline)


def seconds_to_free(cluster: Cluster, manifests: int) -> float:
    start = time.monotonic()
    subprocess.run(delete_command(cluster), stdout=subprocess.DEVNULL, timeout=TIMEOUT_SECONDS, check=True)
    wait_slowly(lambda: collected(cluster) >= manifests)
    return time.monotonic() - start


def pushes(context: Context) -> Iterator[Figure]:
    """Frees a repository on an idle cluster, then on one that takes pushes at a quarter of its capacity."""
    with filled_cluster(context, context.kraken, SHORT_GRACE) as (cluster, manifests):
        idle_seconds = seconds_to_free(cluster, manifests)
        rate = capacity(cluster) / 4
    with filled_cluster(context, context.kraken, SHORT_GRACE) as (cluster, manifests), ThreadPoolExecutor(1) as pool:
        before, memory = idle_p90(cluster, rate), MemoryGrowth(cluster)
        freeing = pool.submit(seconds_to_free, cluster, manifests)
        p90 = push_p90(cluster, rate, freeing.done)
        seconds = freeing.result()
        yield memory.figure("collection/memory_under_pushes")
        wait_until_quiet(cluster)
        baseline = statistics.mean([before, idle_p90(cluster, rate)])  # the host drifts

    yield Figure("collection/push_rate", "1/s", [rate])
    yield Figure("collection/space_back_under_pushes", "s", [seconds], [idle_seconds], peer="idle")
    yield Figure("collection/slowdown", "x", [seconds / idle_seconds], target=2.5, at_most=True)
    yield Figure("collection/push_p90_ms", "ms", [p90], [baseline], peer="idle")
    yield Figure("collection/push_p90", "x", [p90 / baseline], target=1.5, at_most=True)
