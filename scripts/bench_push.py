"""The figures of scripts/bench swarm that are about a push: what it costs the nodes, how long its end takes, and who waits for it."""

import hashlib
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from functools import partial
from pathlib import Path
from typing import Any

from bench_consensus import cpu_seconds
from bench_disks import RATE, cannot_limit_disks, on_own_disks
from bench_figure import Figure
from bench_memory import touched_memory
from kraken_cluster import Cluster, random_bytes, wait_for

BLOB_BYTES = 512 << 20
LAYER_BYTES = 5 * 10**9


def push_to(bench, node, size: int, *words: str) -> dict[str, Any]:
    return bench.program("blob_push", "--to", f"{node.host}:15000", "--bytes", str(size), *words)


def hashing_rate() -> float:
    """MB/s of SHA-256 on one core."""
    unit, hasher = random_bytes(1 << 20, 1), hashlib.sha256()
    began = time.monotonic()
    for _ in range(BLOB_BYTES // len(unit)):
        hasher.update(unit)
    return BLOB_BYTES / 1e6 / (time.monotonic() - began)


def written(cluster: Cluster) -> int:
    """Bytes that the nodes gave their disks, without those that were unlinked before they got there."""
    counts = [dict(line.split(": ") for line in Path(f"/proc/{node.process.pid}/io").read_text(encoding="ascii").splitlines()) for node in cluster.nodes]
    return sum(int(one["write_bytes"]) - int(one["cancelled_write_bytes"]) for one in counts)


def is_at_rest(cluster: Cluster) -> bool:
    """In their first seconds new nodes set up every shard, which is no cost of a push."""
    processes = [node.process for node in cluster.nodes]
    before = cpu_seconds(processes)
    time.sleep(2)
    return cpu_seconds(processes) - before < 0.1


def cost_of_push(bench, index: int, words: list[str]) -> tuple[float, float]:
    """To that node of a cluster of its own: the nodes' CPU seconds a GB, and the bytes they wrote for one."""
    with Cluster(bench.kraken, max_replica=2) as cluster:
        node = cluster.start().nodes[index]
        wait_for(partial(is_at_rest, cluster), 60, "the new cluster rests")
        processes = [one.process for one in cluster.nodes]
        with touched_memory(3 * BLOB_BYTES):
            cpu, disk = cpu_seconds(processes), written(cluster)
            push_to(bench, node, BLOB_BYTES, *words)
            time.sleep(1)  # what a node only passed on is unlinked after the answer
            return (cpu_seconds(processes) - cpu) / (BLOB_BYTES / 1e9), (written(cluster) - disk) / BLOB_BYTES


def push_cost(bench) -> Iterator[Figure]:
    """A run pushes the same blob to each of three nodes, so that exactly one push goes to a node that is no owner. The two kinds take turns."""
    kinds: list[tuple[str, list[str], float]] = [("push", [], 2.7), ("push_digest_first", ["--digest-first"], 2.1)]
    runs, hashing_costs = [], []
    for _ in range(bench.runs):
        runs.append({name: [cost_of_push(bench, index, words) for index in range(3)] for name, words, _ in kinds})
        hashing_costs.append(1000 / hashing_rate())
    for name, _, most in kinds:
        costs = [statistics.mean(cpu for cpu, _ in run[name]) for run in runs]
        yield Figure(f"swarm/{name}_cpu", "s/GB", costs, bar=3, peer="one SHA-256", peer_values=hashing_costs, at_most=True, absolute=True)
        yield Figure(f"swarm/{name}_written", "GB/GB", [statistics.mean(disk for _, disk in run[name]) for run in runs], bar=most, at_most=True)


def timed_push(bench, cluster: Cluster, index: int, size: int) -> dict[str, Any]:
    node = cluster.nodes[index]
    with touched_memory(3 * size):
        pushed = push_to(bench, node, size)
    return pushed | {"at_owner": node.has_file(pushed["digest"])}


def beside_patch(name: str, pushes: list[dict[str, Any]], **judged: Any) -> Figure:
    """The last PUT of each push beside the PATCH before it, which brought one copy to one node."""
    puts, patches = [one["put_seconds"] for one in pushes], [one["patch_seconds"] for one in pushes]
    return Figure(name, "s", puts, peer="one copy", peer_values=patches, at_most=True, **judged)


def last_put(bench) -> Iterator[Figure]:
    """At a node that is no owner the PUT makes two copies, here on one disk."""
    pushes = []
    for run in range(bench.runs):
        with Cluster(bench.kraken, max_replica=2) as cluster:
            pushes.append(timed_push(bench, cluster.start(), run % 3, LAYER_BYTES))
    yield beside_patch("swarm/last_put", pushes, bar=1.5)
    if at_others := [one for one in pushes if not one["at_owner"]]:
        yield beside_patch("swarm/last_put_at_other", at_others)


def own_disks(bench) -> Iterator[Figure]:
    """The same blob goes to each of three nodes, so that one push is to a node that is no owner. The slowest counts."""
    if why := cannot_limit_disks():
        yield Figure("swarm/own_disks", "s", [], note=why)
        return

    def to_each(size: int) -> list[dict[str, Any]]:
        pushes = []
        for index in range(3):
            with on_own_disks(bench.kraken) as cluster:
                pushes.append(timed_push(bench, cluster, index, size))
        return pushes

    short = 256 << 20
    yield Figure("swarm/own_disks_push", "s", [one["seconds"] for one in to_each(short)], peer="bytes / rate", peer_values=[short / RATE], judge=max)
    # Not beside bytes / rate: version 1 of cgroups does not count what the kernel writes back by itself, a tenth of a long push.
    yield beside_patch("swarm/own_disks_last_put", to_each(LAYER_BYTES), bar=1.5, judge=max)


def tag_during_push(bench) -> Iterator[Figure]:
    """The log shares its disk with the blobs. Puts are rare here: each of them flushes the disk's cache, and so shortens the next."""
    with Cluster(bench.kraken, max_replica=2) as cluster, ThreadPoolExecutor() as pool:
        node = cluster.start().nodes[0]
        digest = node.push_taggable("bench/tags", b"bench")
        pushing = pool.submit(push_to, bench, node, LAYER_BYTES)
        waits: list[float] = []
        while not wait([pushing], timeout=1).done:
            began = time.monotonic()
            assert node.put_tag(f"bench/tags:v{len(waits)}", digest).status == 200
            waits.append((time.monotonic() - began) * 1e3)
        pushing.result()
    yield Figure("swarm/tag_during_push", "ms", waits)
