"""Backups to a local directory, and the scrub."""

import contextlib
import json
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from bench.clients import BLOB_BYTES, BLOB_REPOSITORY, Result
from bench.clusters import REPOSITORIES, SHARDS, SPREAD_TAG, add_manifest, settle
from bench.context import Context
from bench.figure import Figure
from bench.host.memory import touched_memory
from bench.host.speed import sha256_rate
from bench.sampling import interleave, timed
from bench.suites.collection import MemoryGrowth, wait_until_quiet
from tests.support.harness import Cluster, wait_for

BLOBS = 4
SCRUBBED_BYTES = 10**12
SCRUB_PERIOD_SECONDS = 14 * 86400  # the default


@contextlib.contextmanager
def settled_cluster(context: Context) -> Iterator[Cluster]:
    with Cluster(context.kraken, max_replica=2) as cluster:
        cluster.start()
        settle(cluster)
        yield cluster


def back_up(cluster: Cluster) -> Result:
    command = [cluster.kraken, "backup", "create", "--to", f"{cluster.folder}/copy", "-o", "json", "--host", cluster.nodes[0].host]
    result: Result = json.loads(subprocess.check_output(command, timeout=3600))
    return result


def first(context: Context) -> Iterator[Figure]:
    """A backup must hash and write every byte, so its peer is the slower of `cp` with a sync and SHA-256 on one core."""
    size = BLOBS * BLOB_BYTES
    with settled_cluster(context) as cluster:
        files, copy = [], Path(cluster.folder, "copy")
        config = (cluster.nodes[0].push_blob(BLOB_REPOSITORY, b"{}"), 2)
        for seed in range(1, BLOBS + 1):
            digest = context.clients.push(cluster.nodes[0], BLOB_BYTES, seed=seed)["digest"]
            cluster.nodes[0].push_manifest(BLOB_REPOSITORY, f"t{seed}", config, [(digest, BLOB_BYTES)])
            files.append(next(Path(cluster.folder).rglob(digest.removeprefix("sha256:"))))

        def copy_and_sync() -> None:
            subprocess.run(["cp", "--reflink=never", *files, copy], check=True)
            subprocess.run(["sync", *copy.iterdir()], check=True)

        def measure(side: str) -> float:
            shutil.rmtree(copy, ignore_errors=True)
            copy.mkdir()
            os.sync()
            with touched_memory(size):
                if side == "cp":
                    return min(size / 1e6 / timed(copy_and_sync), sha256_rate(BLOB_BYTES))
                rate = size / 1e6 / timed(lambda: back_up(cluster))
            again = back_up(cluster)
            assert again["total_bytes"] >= size, again
            copied_again.append(again["new_blobs"])
            return rate

        copied_again: list[float] = []
        ours, peer = interleave(measure, ["kraken", "cp"], context.runs)
    yield Figure("backup/first", "MB/s", ours, peer, peer="cp or SHA-256", target=0.7)
    yield Figure("backup/unchanged", "blobs", copied_again, target=0, at_most=True, summary=max)


def scrub(context: Context) -> Iterator[Figure]:
    """Pulls from a node that scrubs at the default pace for SCRUBBED_BYTES, against pulls from the same node between passes."""
    with Cluster(context.kraken, nodes=1, shards=4, node_yaml=f"  scrub_period: {SCRUB_PERIOD_SECONDS * BLOB_BYTES // SCRUBBED_BYTES}s\n") as cluster:
        node = cluster.start().nodes[0]
        digest = context.clients.push(node, BLOB_BYTES)["digest"]

        def measure(is_scrubbing: bool) -> float:
            node.stop()
            Path(node.folder, "blobs/scrub").write_text(f"1 {0 if is_scrubbing else int(time.time())} 0 0 -\n")
            cluster.wait_ready([node.start()])
            context.clients.pull([node], digest)  # the first pull checks every piece
            wait_for(lambda: (node.metric("kraken_scrub_hashed_bytes_total") > 0) == is_scrubbing, 10, "the scrub runs on one side only")
            pulls, start = 0, time.monotonic()
            while time.monotonic() < start + context.seconds:
                context.clients.pull([node], digest)
                pulls += 1
            return pulls * BLOB_BYTES / 1e6 / (time.monotonic() - start)

        ours, idle = interleave(measure, [True, False], context.runs)
    yield Figure("backup/scrub", "MB/s", ours, idle, peer="no scrub", target=0.95)


def memory(context: Context) -> Iterator[Figure]:
    count = context.options.tags
    with settled_cluster(context) as cluster:
        digest = add_manifest(cluster, REPOSITORIES)
        context.clients.put_tags(cluster.nodes, SPREAD_TAG, digest, clients=500, groups=SHARDS, keys=count, requests=count)
        wait_until_quiet(cluster)
        growth = MemoryGrowth(cluster)
        assert back_up(cluster)["tags"] >= count
        yield replace(growth.figure("backup/memory"), target=100)
