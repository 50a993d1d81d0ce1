"""Large pushes with two replicas. The same blob goes to each node of a new cluster, so one push in three reaches a non-owner."""

import contextlib
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

from bench.clients import BLOB_BYTES, Result
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.host.memory import touched_memory
from bench.sampling import column, interleave, means
from bench.usage import busy_cores, cpu_seconds, disk_writes, pid_of
from tests.support.harness import Cluster, wait_for
from tests.support.harness.slow_disks import throttled_disk

LAYER_BYTES = 5 * 10**9
DISK_RATE = 125_000_000  # bytes per second of a basic cloud volume


def cost_figures(context: Context, name: str, flags: list[str], max_written: float) -> Iterator[Figure]:
    def measure(kraken: str) -> Result:
        with Cluster(kraken, max_replica=2) as cluster:
            nodes = cluster.start().nodes
            wait_for(lambda: busy_cores(nodes, 2) < 0.05, 60, "the new cluster is idle")
            with touched_memory(3 * BLOB_BYTES):
                cpu, written = cpu_seconds(nodes), disk_writes(nodes)
                context.clients.push(nodes[context.next_seed(kraken) % 3], BLOB_BYTES, *flags)
                time.sleep(1)  # a non-owner unlinks its copy after responding
                return {"cpu": (cpu_seconds(nodes) - cpu) / (BLOB_BYTES / 1e9), "written": (disk_writes(nodes) - written) / BLOB_BYTES}

    results = interleave(measure, context.binaries(), 3 * context.runs)
    yield versus_release(f"swarm/{name}_cpu", "s/GB", means(column(results, "cpu"), 3), at_most=True)
    yield Figure(f"swarm/{name}_written", "GB/GB", means(column(results, "written"), 3)[0], target=max_written, at_most=True)


def push_cost(context: Context) -> Iterator[Figure]:
    yield from cost_figures(context, "push", [], max_written=2.7)
    yield from cost_figures(context, "push_digest_first", ["--digest-first"], max_written=2.1)


def push_once(context: Context, index: int, size: int, throttled: bool = False) -> Result:
    with contextlib.ExitStack() as stack:
        cgroups = [stack.enter_context(throttled_disk(DISK_RATE)) for _ in range(3)] if throttled else []
        nodes = stack.enter_context(Cluster(context.kraken, max_replica=2)).start().nodes
        for cgroup, node in zip(cgroups, nodes, strict=throttled):
            cgroup.write_text(str(pid_of(node)), encoding="ascii")
        with touched_memory(3 * size):
            result = context.clients.push(nodes[index], size)
        return result | {"at_owner": nodes[index].has_file(result["digest"])}


def put_versus_patch(name: str, pushes: list[Result], **judging: Any) -> Figure:
    """The final PUT, which replicates the blob, compared with the PATCH, which uploaded one copy."""
    return Figure(name, "s", [push["put_seconds"] for push in pushes], [push["patch_seconds"] for push in pushes], peer="one copy", at_most=True, **judging)


def last_put(context: Context) -> Iterator[Figure]:
    pushes = [push_once(context, run % 3, LAYER_BYTES) for run in range(context.runs)]
    yield put_versus_patch("swarm/last_put", pushes, target=1.5)
    if at_non_owners := [push for push in pushes if not push["at_owner"]]:
        yield put_versus_patch("swarm/last_put_at_other", at_non_owners)


def own_disks(context: Context) -> Iterator[Figure]:
    size = BLOB_BYTES // 2
    seconds = [push_once(context, index, size, throttled=True)["seconds"] for index in range(3)]
    yield Figure("swarm/own_disks_push", "s", seconds, [size / DISK_RATE], peer="bytes / rate", summary=max)
    # Bytes / rate is no bound for a long push: cgroup v1 does not throttle the kernel's own writeback.
    pushes = [push_once(context, index, LAYER_BYTES, throttled=True) for index in range(3)]
    yield put_versus_patch("swarm/own_disks_last_put", pushes, target=1.5, summary=max)


def tag_during_push(context: Context) -> Iterator[Figure]:
    """The log shares its disk with the blobs. Puts are a second apart, because each one flushes the disk's cache and shortens the next."""
    latencies: list[float] = []
    with Cluster(context.kraken, max_replica=2) as cluster, ThreadPoolExecutor(1) as pool:
        node = cluster.start().nodes[0]
        digest = node.push_taggable("bench/tags", b"bench")
        push = pool.submit(context.clients.push, node, LAYER_BYTES)
        while not wait([push], timeout=1).done:
            start = time.monotonic()
            response = node.put_tag(f"bench/tags:v{len(latencies)}", digest)
            latencies.append((time.monotonic() - start) * 1e3)
            assert response.status == 200, response
        push.result()
    yield Figure("swarm/tag_during_push", "ms", latencies)
