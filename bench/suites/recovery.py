"""Restarting and replacing nodes that hold a lot of metadata."""

import contextlib
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from bench.clients import ADMIN_PORT, Result
from bench.clusters import REPOSITORIES, SHARDS, SPREAD_TAG, add_manifest, settle
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.sampling import column, interleave
from tests.support.harness import UNREACHABLE, Cluster, Node, request, wait_for

PADDING = "x" * 110
PADDED_TAG_BYTES = 2 * len("bench/r100t1000000" + PADDING) + 32 + 50  # the tag's row and its entry in the index by manifest


def fill(context: Context, clusters: list[Cluster], name: str, tag: str, count: int) -> tuple[str, Figure]:
    """Create `count` tags. Returns their digest and the time it took."""
    (digest,) = {add_manifest(cluster, REPOSITORIES) for cluster in clusters}
    ours, released = (context.clients.put_tags(cluster.nodes, tag, digest, clients=500, groups=SHARDS, keys=count, requests=count) for cluster in clusters)
    assert ours["good"] == released["good"] == count
    return digest, Figure(name, "s", [ours["seconds"]], [released["seconds"]], peer="released")


def seconds_until_ready(nodes: Sequence[Node]) -> float:
    start = time.monotonic()
    for node in nodes:
        node.start()
    while nodes := [node for node in nodes if not node.is_ready()]:
        assert time.monotonic() - start < 300, "not ready within 300 s"
        time.sleep(0.002)  # wait_for polls too coarsely
    return time.monotonic() - start


def restart(context: Context) -> Iterator[Figure]:
    count = context.options.tags

    def measure(cluster: Cluster, graceful: bool, everyone: bool) -> float:
        settle(cluster)
        nodes = cluster.nodes if everyone else [cluster.nodes[context.next_seed(cluster) % 3]]
        for node in nodes:
            if graceful:
                node.stop()
            else:
                node.kill()
        elapsed = seconds_until_ready(nodes)
        for index in range(0, count, max(1, count // 100)):
            response = cluster.nodes[index % 3].get_tag(SPREAD_TAG.format(r=index % SHARDS, i=index))
            assert response.body.decode() == digest, f"tag {index}: {response}"
        return elapsed

    with context.cluster_pair() as clusters:
        digest, filled = fill(context, clusters, f"fill_of_{count}_tags", SPREAD_TAG, count)
        yield filled
        for name, graceful, everyone in (("killed_node", False, False), ("stopped_node", True, False), ("all_killed", False, True)):
            samples = interleave(partial(measure, graceful=graceful, everyone=everyone), clusters, context.runs)
            yield versus_release(f"restart_{name}_ready", "s", samples, at_most=True)


def ring_of(node: Node) -> dict[str, Any]:
    with contextlib.suppress(*UNREACHABLE, KeyError):
        return dict(request("GET", node.host, ADMIN_PORT, "/status?scope=node", timeout=10).json()["ring"])
    return {}


def directory_mb(directory: Path) -> float:
    total = 0
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError):  # compaction removes files
            total += path.stat().st_size
    return total / 1e6


def replace_disk(kraken: str, lost: Node, survivors: list[Node]) -> float:
    """Seconds from starting `lost` with an empty disk until every shard has all its replicas."""
    epoch = ring_of(survivors[0])["epoch"]
    lost.kill()
    shutil.rmtree(lost.folder)
    start = time.monotonic()
    lost.start()
    command = [kraken, "repair", "replace", f"origin{lost.index}", "--host", survivors[0].host]
    wait_for(lambda: subprocess.run(command, capture_output=True, check=False).returncode == 0, 120, "the cluster accepts the replacement")
    wait_for(lambda: all(ring.get("epoch", 0) > epoch and ring["settled"] for ring in map(ring_of, survivors)), 1200, "every shard has all its replicas")
    return time.monotonic() - start


def replace(context: Context) -> Iterator[Figure]:
    """Eight clients keep writing to the surviving nodes."""
    megabytes = context.options.metadata_mb

    def measure(cluster: Cluster) -> Result:
        settle(cluster)
        lost = cluster.nodes[context.next_seed(cluster) % 3]
        survivors = [node for node in cluster.nodes if node is not lost]
        writes = []
        with ThreadPoolExecutor(1) as pool:
            replacement = pool.submit(replace_disk, cluster.kraken, lost, survivors)
            while not replacement.done():
                writes.append(context.clients.put_tags(survivors, "bench/r{r}:w{i}", digest, clients=8, keys=1024, groups=SHARDS, seconds=1, allow_errors=True))
        return {"seconds": replacement.result(), "writes": writes, "copied": directory_mb(Path(lost.folder, "metadata"))}

    with context.cluster_pair() as clusters:
        digest, filled = fill(context, clusters, f"fill_of_{megabytes}_mb", SPREAD_TAG + PADDING, megabytes * 1_000_000 // PADDED_TAG_BYTES)
        yield filled
        results = interleave(measure, clusters, min(context.runs, 3))
    yield versus_release("replace_full_redundancy", "s", column(results, "seconds"), at_most=True)
    yield Figure("replace_puts_meanwhile", "1/s", [write["per_second"] for run in results[0] for write in run["writes"]])
    yield Figure("replace_puts_refused", "", [sum(write["bad"] for write in run["writes"]) for run in results[0]])
    yield Figure("replace_new_folder", "MB", column(results, "copied")[0])
