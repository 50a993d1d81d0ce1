"""What daily work costs with a million images, against 100,000. The old images are cached and evicted, in 20,000 repositories."""

import contextlib
import os
import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from bench.clients import ADMIN_PORT
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.sampling import timed
from bench.usage import busy_cores, cpu_seconds, pid_of, proc_file
from tests.support.harness import Cluster, Node, Production, request, wait_for
from tests.support.harness.object_store import ObjectStore

SIZES = (1_000_000, 100_000)
BASE = b"base layer " * 100
TINY_BLOBS = 15_600
Costs = tuple[float, float]  # CPU milliseconds, and KB read from files


class Aged(Production):
    eviction = Production.eviction | {"idle": "0s", "interval": "1m"}


def used(node: Node) -> Costs:
    clock = ~pid_of(node) << 3 | 2  # as clock_getcpuclockid(3) gives it
    return time.clock_gettime(clock) * 1e3, int(proc_file(node, "io").read_text(encoding="ascii").split()[1]) / 1e3


def cost_of(site: Aged, work: Callable[[Aged], object], times: int) -> Costs:
    cpu, read = used(site.nodes[0])
    for _ in range(times):
        work(site)
    after = used(site.nodes[0])
    return (after[0] - cpu) / times, (after[1] - read) / times


def layers() -> list[bytes]:
    return [BASE, *(os.urandom(200) for _ in range(3))]


def push(site: Aged) -> None:
    site.nodes[0].push_image("team-a/app", os.urandom(8).hex(), layers())


def cold_pull(site: Aged) -> None:
    tag = os.urandom(8).hex()
    repository = f"upstream/old{int(tag, 16) % 20_000}"
    site.upstream.image(tag, layers(), config=tag.encode())
    manifest = site.nodes[0].pull_manifest(repository, tag).json()
    for part in (manifest["config"], *manifest["layers"]):
        site.nodes[0].pull_blob(repository, part["digest"])


def get(path: str, site: Aged) -> None:
    assert request("GET", site.nodes[0].host, ADMIN_PORT, path).status == 200


def command(site: Cluster, *arguments: str) -> None:
    result = site.run(*arguments)
    assert result.returncode == 0, result.stdout[-1000:]


def wait_until_quiet(site: Cluster) -> None:
    wait_for(lambda: busy_cores(site.nodes, 15) < 0.03 * len(site.nodes), 1800, "compactions and the startup scans have ended")


@contextlib.contextmanager
def aged_site(context: Context, images: int, nodes: int = 1) -> Iterator[Aged]:
    """Stopped. A third node gets no rows, and has to be replaced. Only the startup scrub is faster than by default."""
    with Aged(context.kraken, nodes=nodes, agents=0, shards=128, node_yaml="  scrub_records_per_second: 1000000\n") as site:
        base = site.start().nodes[0].push_image("team-a/base", "v1", [BASE])[1][0]
        wait_until_quiet(site)
        for node in site.nodes:
            node.stop()
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda node: context.clients.run("fill_cache", f"{node.folder}/metadata", images=images, base=base), site.nodes[:2]))
        yield site


def costs(context: Context) -> Iterator[Figure]:
    """One node in the production profile for each size. Their rounds alternate."""

    def versus(name: str, unit: str, sides: list[list[float]], target: float | None) -> Figure:
        return Figure(f"aged/{name}", unit, *sides, peer="100,000 images", target=target, at_most=True)

    def start(site: Aged) -> float:
        site.nodes[0].stop()
        return used(site.start().nodes[0])[1]

    with contextlib.ExitStack() as stack:
        sites = [stack.enter_context(aged_site(context, images)) for images in SIZES]
        for site in sites:
            start(site)
        for site in sites:
            wait_until_quiet(site)
        before = [used(site.nodes[0])[0] for site in sites]
        time.sleep(120)  # includes the verification of one table
        yield versus("idle_minute", "CPU ms", [[(used(site.nodes[0])[0] - cpu) / 2] for site, cpu in zip(sites, before, strict=True)], 1.5)
        works: dict[str, Callable[[Aged], object]] = {"repositories": partial(get, "/catalog/repositories"), "gc_status": partial(get, "/gc")}
        for name, work in (works | {"cold_pull": cold_pull, "push": push}).items():
            rounds = [[cost_of(site, work, 10) for site in sites] for _ in range(9)]
            yield versus(f"{name}_cpu", "CPU ms", [[one[side][0] for one in rounds] for side in (0, 1)], 1.5 if name in works else 1.3)
            yield Figure(f"aged/{name}_read", "KB", [one[0][1] for one in rounds], target=None if name in works else 200, at_most=True)
        yield versus("memory", "MB", [[site.nodes[0].resident_bytes() / 1e6] for site in sites], None)
        yield versus("tables", "MB", [[site.nodes[0].bytes_in("metadata/*.sst") / 1e6] for site in sites], None)
        yield versus("start_read", "KB", [[start(site) for _ in range(3)] for site in sites], 2)


def push_tiny_blobs(site: Cluster) -> None:
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda tag: site.nodes[0].push_image("team-a/app", f"v{tag}", [os.urandom(200) for _ in range(98)]), range(TINY_BLOBS // 100)))


def backup(context: Context) -> Iterator[Figure]:
    """A second backup to an S3 bucket, without changes."""
    with Cluster(context.kraken, nodes=1) as site, contextlib.closing(ObjectStore(f"{site.subnet.prefix}.203")) as bucket:
        site.node_yaml = f"backup: {{to: {{backend: {bucket.backend()}}}}}\n"
        site.write_config(site.nodes[0])
        push_tiny_blobs(site.start())
        command(site, "backup", "create")
        bucket.requests.clear()
        command(site, "backup", "create")
        yield Figure("aged/backup_requests", "per 100 blobs", [100 * len(bucket.requests) / TINY_BLOBS], target=1, at_most=True)


def replace(site: Cluster) -> None:
    site.nodes[2].stop()
    shutil.rmtree(site.nodes[2].folder)
    site.nodes[2].start()
    command(site, "repair", "--origin", "origin2", "--patience", "1800")
    site.wait_ready(seconds=1800)
    command(site, "status", "--exit-when", "redundant", "--timeout", "1800")


def replace_blobs(context: Context) -> Iterator[Figure]:
    """CPU time of all nodes while one is replaced."""

    def measure(kraken: str) -> list[float]:
        with Cluster(kraken, max_replica=2) as site:
            push_tiny_blobs(site.start())
            wait_until_quiet(site)
            before = cpu_seconds(site.nodes[:2])
            replace(site)
            return [cpu_seconds(site.nodes) - before]

    yield versus_release("aged/replace_blobs", "CPU s", [measure(binary) for binary in context.binaries()], at_most=True)


def replace_rows(context: Context) -> Iterator[Figure]:
    """A node gets a million images' rows from the other two, under pushes."""
    with aged_site(context, SIZES[0], nodes=3) as site, ThreadPoolExecutor() as pool:
        site.wait_ready([node.start() for node in site.nodes[:2]])
        replacing = pool.submit(timed, partial(replace, site))
        pushes = []
        while not replacing.done():
            pushes.append(timed(partial(push, site)))
            time.sleep(0.5)
        yield Figure("aged/replace_rows", "s", [replacing.result()])
        yield Figure("aged/replace_rows_memory", "MB", [node.resident_bytes(peak=True) / 1e6 for node in site.nodes], summary=max)
        yield Figure("aged/replace_rows_push", "s", pushes)
