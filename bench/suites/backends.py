"""Pull-through and write-back."""

import contextlib
import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from bench.clients import BLOB_BYTES, BLOB_REPOSITORY, blob_path, first_byte_ms
from bench.clusters import add_manifest, settle
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.peers.s3 import s3_server
from bench.peers.s3_listing import listing_server
from bench.sampling import interleave, timed
from bench.usage import cpu_during, with_server_cpu
from tests.support.harness import Cluster, LockedSubnet, Node, require_program, wait_for
from tests.support.harness.testfs import PORT, Site
from tests.support.harness.upstream import Upstream

NO_BACKEND = "{__noop__: {}}"
GIGABIT = 120_000_000  # payload bytes per second
AGENTS = 50
PUSH_BYTES = 128 << 20
WRITE_BACK_BYTES = 1 << 30
WAITING_TASKS = 100_000
PUTS_PER_RUN = 30_000
LISTED_TAGS = 100_000
SMALL_IMAGES, SMALL_LAYERS, SMALL_BYTES = 100, 20, 10_000
NEW_LEADER_SECONDS = 65  # a new leader repeats the writes of its first minute


def backend_yaml(backend: str) -> str:
    return f"backends: [{{namespace: .*, backend: {backend}}}]\n"


@contextlib.contextmanager
def upstream_registry() -> Iterator[tuple[Upstream, str, str]]:
    """Yield the registry, its address, and node settings that use it."""
    with contextlib.closing(LockedSubnet()) as subnet, contextlib.closing(Upstream(f"{subnet.prefix}.1", PORT)) as upstream:
        address = f"{subnet.prefix}.1:{PORT}"
        yield upstream, address, backend_yaml(f"{{registry_blob: {{address: 'http://{address}'}}}}")


def pull(context: Context) -> Iterator[Figure]:
    """A blob that only the upstream has. Its rate is limited, because one machine does the work of five hosts here."""
    with upstream_registry() as (upstream, address, settings), context.cluster_pair(agents=1, node_yaml=settings) as clusters:
        upstream.rate = GIGABIT
        agents = [cluster.agents[0] for cluster in clusters]

        def rate(server: str) -> float:
            upstream.blobs.clear()
            return float(context.clients.download([server], blob_path(upstream.put(os.urandom(BLOB_BYTES))))["mb_per_second"])

        waits = interleave(lambda agent: first_byte_ms(agent, upstream.put(os.urandom(2_000_000))), agents, 5 * context.runs)
        ours, direct = interleave(rate, [f"{agents[0].host}:{agents[0].registry_port}", address], context.runs)
    yield Figure("backends/pull", "MB/s", ours, direct, peer="direct download", target=0.7)
    yield versus_release("backends/pull_first_byte", "ms", waits, at_most=True)


def once(context: Context) -> Iterator[Figure]:
    """How often the upstream sends a blob that many agents request at once."""
    size = 20_000_000
    with upstream_registry() as (upstream, _, settings), Cluster(context.kraken, agents=AGENTS, node_yaml=settings) as cluster:
        seconds = context.clients.pull(cluster.start().agents, upstream.put(os.urandom(size)))["seconds"]
    yield Figure("backends/once", "x", [upstream.bytes_sent / size], target=1.001, at_most=True, note=f"{AGENTS} agents, {seconds:.1f} s")


def tag_layer(node: Node, repository: str, tag: str, digest: str, size: int) -> None:
    """Make an image of a pushed blob, which starts its write-back."""
    node.push_manifest(repository, tag, (node.push_blob(repository, b"{}"), 2), [(digest, size)])


def push_cpu(context: Context) -> Iterator[Figure]:
    """Node CPU for a push with write-back, less the write-back itself. Noise only adds, so minima are compared."""
    plain, write_back_only, both = [], [], []
    with Site(context.kraken) as site:
        cluster = site.cluster
        durable = f"{{testfs: {{addr: '{site.store.host}:{PORT}'}}}}"
        cluster.node_yaml = f"backends: [{{namespace: ^plain/, backend: {NO_BACKEND}}}, {{namespace: .*, backend: {durable}}}]\n"
        for node in cluster.nodes:
            cluster.write_config(node)
        cluster.start()

        def push(repository: str, seed: int) -> None:
            node = cluster.nodes[seed % 3]
            tag_layer(node, repository, f"v{seed}", context.clients.push(node, PUSH_BYTES, seed=seed, repository=repository)["digest"], PUSH_BYTES)

        def await_write_back(seed: int) -> None:
            wait_for(lambda: site.store.tag(BLOB_REPOSITORY, f"v{seed}"), 120, "the tag is in the backend")

        def push_and_write_back(seed: int) -> None:
            push(BLOB_REPOSITORY, seed)
            await_write_back(seed)

        for run in range(3 * context.runs):
            plain.append(cpu_during(cluster.nodes, partial(push, "plain/push", 3 * run)))
            push(BLOB_REPOSITORY, 3 * run + 1)
            site.store.start()
            write_back_only.append(cpu_during(cluster.nodes, partial(await_write_back, 3 * run + 1)))
            both.append(cpu_during(cluster.nodes, partial(push_and_write_back, 3 * run + 2)))
            site.store.stop()
    ours = [cost - min(write_back_only) for cost in both]
    yield Figure("backends/push_cpu", "s", ours, plain, peer="without a backend", target=1.15, at_most=True, summary=min)


def tasks(context: Context) -> Iterator[Figure]:
    """Tag puts while tasks wait for an unreachable backend. A repeated put reuses its tag's task; a new tag writes one."""
    existing = "bench/waiting:t{i}"
    with Site(context.kraken) as waiting, Cluster(context.kraken, node_yaml=backend_yaml(NO_BACKEND)) as without:
        clusters, resident = [waiting.cluster, without], []
        for cluster in clusters:
            settle(cluster.start())
            digest = add_manifest(cluster, ["bench/waiting"])
            context.clients.put_tags(cluster.nodes, existing, digest, keys=WAITING_TASKS, requests=WAITING_TASKS)
            resident.append(max(node.resident_bytes() for node in cluster.nodes) / 1e6)

        def cost(cluster: Cluster, new: bool) -> float:
            tag, keys = (f"bench/waiting:n{context.next_seed(cluster)}-{{i}}", PUTS_PER_RUN) if new else (existing, 1000)
            load = partial(context.clients.put_tags, cluster.nodes, tag, digest, keys=keys, requests=PUTS_PER_RUN)
            return float(with_server_cpu(cluster.nodes, load)["server_us"])

        yield Figure("backends/tasks_memory", "MB", [resident[0] - resident[1]], target=30, at_most=True)
        for name, new in (("backends/tasks_cpu", False), ("backends/tasks_cpu_new_tags", True)):
            ours, theirs = interleave(partial(cost, new=new), clusters, context.runs)
            yield Figure(name, "us", ours, theirs, peer="without a backend", target=1.05, at_most=True)


def tags(context: Context) -> Iterator[Figure]:
    """The first page of a long tag list that only the backend has."""
    keys = (f"docker/registry/v2/repositories/bench/listed/_manifests/tags/build-{number}/current/link" for number in range(LISTED_TAGS))

    def first_page(cluster: Cluster) -> None:
        response = cluster.nodes[context.next_seed(cluster) % 3].registry("GET", "/v2/bench/listed/tags/list?n=100")
        assert len(response.json()["tags"]) == 100, response

    with listing_server(keys) as s3, context.cluster_pair(node_yaml=backend_yaml(s3.backend())) as clusters:
        for cluster in clusters:
            settle(cluster)
        seconds = interleave(lambda cluster: timed(partial(first_page, cluster)), clusters, context.runs)
    yield versus_release("backends/tags", "s", seconds, at_most=True)


def write_back(context: Context) -> Iterator[Figure]:
    require_program("s3cmd")
    size = WRITE_BACK_BYTES
    with s3_server() as s3, Cluster(context.kraken, node_yaml=backend_yaml(s3.backend())) as cluster:
        node = cluster.start().nodes[0]

        def written() -> float:
            return sum(node.metric("kraken_blobs_written_back_bytes_total") for node in cluster.nodes)

        def by_kraken() -> float:
            seed = context.next_seed(cluster)
            digest = context.clients.push(node, size, seed=seed)["digest"]
            goal, start = written() + size, time.monotonic()
            tag_layer(node, BLOB_REPOSITORY, f"v{seed}", digest, size)
            wait_for(lambda: written() >= goal, 300, "the blob is in the backend")
            return time.monotonic() - start

        def by_s3cmd() -> float:
            file = Path(cluster.folder, "upload")
            file.write_bytes(os.urandom(size))
            return timed(partial(s3.upload_with_s3cmd, file))

        ours, theirs = interleave(lambda upload: size / 1e6 / upload(), [by_kraken, by_s3cmd], min(context.runs, 2))
    yield Figure("backends/write_back", "MB/s", ours, theirs, peer="s3cmd", target=0.9)


def small_blobs(context: Context) -> Iterator[Figure]:
    """Write-back of many small layers, compared with a bare replay of the same S3 requests."""
    ours, replayed = [], []
    with s3_server(recording=True) as s3, Cluster(context.kraken, node_yaml=backend_yaml(s3.backend())) as cluster, ThreadPoolExecutor(8) as pool:
        cluster.start()
        steady_at = time.monotonic() + NEW_LEADER_SECONDS

        def push_blobs(image: int) -> list[tuple[str, int]]:
            return [(cluster.nodes[image % 3].push_blob(f"bench/small{image}", os.urandom(SMALL_BYTES)), SMALL_BYTES) for _ in range(SMALL_LAYERS)]

        def push_manifest(tag: str, image: int, blobs: list[tuple[str, int]]) -> None:
            cluster.nodes[image % 3].push_manifest(f"bench/small{image}", tag, blobs[0], blobs[1:])

        for run in range(context.runs):
            images = list(pool.map(push_blobs, range(SMALL_IMAGES)))
            time.sleep(max(0, steady_at - time.monotonic()))
            s3.take_recording()
            start = time.monotonic()
            list(pool.map(partial(push_manifest, f"v{run}"), range(SMALL_IMAGES), images))
            while s3.recorded_tags() < SMALL_IMAGES:
                assert time.monotonic() - start < 900, "write-back did not finish within 900 s"
                time.sleep(0.2)  # faster polling would slow the server down
            ours.append(SMALL_IMAGES * SMALL_LAYERS / (time.monotonic() - start))
            replayed.append(SMALL_IMAGES * SMALL_LAYERS / timed(partial(s3.replay, s3.take_recording(), connections=16)))
    yield Figure("backends/small_blobs", "/s", ours, replayed, peer="the same requests alone", target=0.8)
