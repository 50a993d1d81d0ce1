"""Pushes, pulls and tags on three nodes with three agents."""

import contextlib
import math
import os
import statistics
import time
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from bench.clients import BLOB_BYTES, BLOB_REPOSITORY, TRACKER_PORT, Result, escape
from bench.clusters import add_manifest, evict, settle
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.host.memory import touched_memory
from bench.host.speed import disk_rate
from bench.peers.nginx import nginx
from bench.peers.registry import docker_registry
from bench.sampling import column, interleave, interleave_slices
from tests.support.harness import Cluster, digest_of, random_bytes

TAG = "bench/tags:t{i}"
COOL_DOWN_SECONDS = 60


@contextlib.contextmanager
def pair(context: Context) -> Iterator[list[Cluster]]:
    with context.cluster_pair(nodes=3, agents=3, max_replica=2) as clusters:
        for cluster in clusters:
            settle(cluster)
        yield clusters


def load_both(context: Context, load: Callable[..., Result], *arguments: Any, field: str = "per_second", **options: Any) -> list[list[float]]:
    """Apply a load to the nodes of this build and of the release."""

    def measure(cluster: Cluster, seconds: float) -> float:
        return float(load(cluster.nodes, *arguments, seconds=seconds, **options)[field])

    return interleave_slices(measure, context.shared(pair), context.runs, context.seconds)


def tag_both(context: Context, keys: int) -> str:
    """Create the tags of TAG, and return the digest they point to."""
    for cluster in context.shared(pair):
        digest = add_manifest(cluster, ["bench/tags"])
        context.clients.put_tags(cluster.nodes, TAG, digest, keys=keys, requests=keys)
    return digest


def cold_pulls(context: Context, agent_count: int, size: int) -> list[list[Result]]:
    """Adds `copies`, the number of copies that nodes sent, to each result."""
    clusters = context.shared(pair)
    (digest,) = {context.clients.push(cluster.nodes[0], size, seed=agent_count)["digest"] for cluster in clusters}

    def from_nodes(cluster: Cluster) -> float:
        return sum(agent.metric("kr_p2p_received_bytes_total", **{"from": "origin"}) for agent in cluster.agents)

    def measure(cluster: Cluster) -> Result:
        agents, before = cluster.agents[:agent_count], from_nodes(cluster)
        with touched_memory(agent_count * size):
            result = context.clients.pull(agents, digest)
        evict(agents, digest)
        return result | {"copies": (from_nodes(cluster) - before) / size}

    return interleave(measure, clusters, context.runs)


def push(context: Context) -> Iterator[Figure]:
    """The receiving node owns two blobs in three, depending on the digest. Seeds are tried until the samples have that mix."""
    node = context.shared(pair)[0].nodes[0]
    third = math.ceil(context.runs / 3)
    wanted = {"owner": 2 * third, "other": third}
    rates: dict[str, list[float]] = {"owner": [], "other": []}
    disk: list[float] = []
    registry: list[float] = []
    with docker_registry(node.host) as address:
        while len(disk) < 3 * third:
            seed = context.next_seed(node)
            with touched_memory(3 * BLOB_BYTES):
                two_copies = disk_rate(BLOB_BYTES) / 2
                result = context.clients.push(node, BLOB_BYTES, seed=seed)
            kind = "owner" if node.has_file(result["digest"]) else "other"
            if len(rates[kind]) < wanted[kind]:
                rates[kind].append(result["mb_per_second"])
                disk.append(two_copies)
                with touched_memory(BLOB_BYTES):
                    registry.append(context.clients.run("blob_push", to=address, bytes=BLOB_BYTES, seed=seed)["mb_per_second"])
                os.sync()  # keep the registry's writeback out of the next sample
    both, dd = rates["owner"] + rates["other"], "dd with sync / 2 copies"
    # Total bytes over total time: a median would reflect only the pushes to owners.
    yield Figure("push_512mb", "MB/s", both, disk, peer=dd, target=0.8, summary=statistics.harmonic_mean)
    for kind, values in rates.items():
        yield Figure(f"push_512mb_to_{kind}", "MB/s", values, disk, peer=dd)
    yield Figure("push_512mb_beside_registry", "MB/s", both, registry, peer="docker-registry, 1 copy, no sync")


def tag_put(context: Context) -> Iterator[Figure]:
    digest = tag_both(context, 1000)
    yield versus_release("tag_put_64_clients", "1/s", load_both(context, context.clients.put_tags, TAG, digest, keys=1000))


def tag_get(context: Context) -> Iterator[Figure]:
    tag_both(context, 100)
    yield versus_release("tag_get_64_clients", "1/s", load_both(context, context.clients.get_tags, TAG, keys=100))


def metainfo(context: Context) -> Iterator[Figure]:
    (digest,) = {cluster.nodes[0].push_blob(BLOB_REPOSITORY, random_bytes(1 << 20, 1)) for cluster in context.shared(pair)}
    target = f"/namespace/{escape(BLOB_REPOSITORY)}/blobs/{digest}/metainfo"
    yield versus_release("metainfo_get_64_clients", "1/s", load_both(context, context.clients.rate, TRACKER_PORT, target))


def pull_cached(context: Context) -> Iterator[Figure]:
    cluster = context.shared(pair)[0]
    agent = cluster.agents[0]
    digest = context.clients.push(cluster.nodes[0], BLOB_BYTES, seed=3000)["digest"]
    with nginx(agent.host, agent.pull_blob(BLOB_REPOSITORY, digest)) as address:
        pulls = [partial(context.clients.pull, [agent], digest), partial(context.clients.download, [address], "/blob")]
        ours, theirs = interleave(lambda pull: pull()["mb_per_second"], pulls, context.runs)
    evict([agent], digest)
    yield Figure("pull_cached_512mb", "MB/s", ours, theirs, peer="nginx, the same file", target=0.95)


def pull_cold(context: Context) -> Iterator[Figure]:
    yield versus_release("pull_cold_512mb_one_agent", "MB/s", column(cold_pulls(context, 1, BLOB_BYTES), "mb_per_second"))


def pull_three(context: Context) -> Iterator[Figure]:
    results = cold_pulls(context, 3, BLOB_BYTES)
    yield versus_release("pull_cold_512mb_three_agents", "MB/s", column(results, "mb_per_second"))
    yield Figure("pull_three_agents_origin_copies", "copies", column(results, "copies")[0], target=1.5, at_most=True)


def pull_tiny(context: Context) -> Iterator[Figure]:
    def measure(cluster: Cluster) -> float:
        seed = context.next_seed(cluster)
        layer, agent = random_bytes(10_000, seed), cluster.agents[seed % 3]
        manifest, (digest,) = cluster.nodes[seed % 3].push_image("bench/tiny", f"t{seed}", [layer])
        start = time.monotonic()
        response = agent.pull_manifest("bench/tiny", f"t{seed}")
        agent.pull_blob("bench/tiny", response.json()["config"]["digest"])
        pulled = agent.pull_blob("bench/tiny", digest)
        assert digest_of(response.body) == manifest and pulled == layer
        return (time.monotonic() - start) * 1e3

    yield versus_release("pull_cold_10kb_image", "ms", interleave(measure, context.shared(pair), 20 * context.runs), at_most=True)


def resident(cluster: Cluster, state: str, node_mb: int, agent_mb: int) -> Iterator[Figure]:
    for role, processes, limit in (("node", cluster.nodes, node_mb), ("agent", cluster.agents, agent_mb)):
        yield Figure(f"{role}_resident_{state}", "MB", [process.resident_bytes() / 1e6 for process in processes], target=limit, at_most=True)


def memory(context: Context) -> Iterator[Figure]:
    """The loaded cluster has also served whichever benchmarks of this suite ran earlier."""
    with Cluster(context.kraken, nodes=3, agents=1, max_replica=2) as idle:
        idle.start()
        time.sleep(5)
        yield from resident(idle, "idle", node_mb=100, agent_mb=25)
    loaded = context.shared(pair)[0]
    context.clients.pull(loaded.agents, context.clients.push(loaded.nodes[0], BLOB_BYTES, seed=6000)["digest"])
    time.sleep(COOL_DOWN_SECONDS)
    yield from resident(loaded, "after_load", node_mb=250, agent_mb=80)
