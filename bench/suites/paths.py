"""Everyday work on small items, where round trips, syncs and timers cost more than bytes.

A link or a sync is made slow, and the time taken is divided by that delay. The figures thus hardly depend on the disk.
"""

import contextlib
import json
import os
import shutil
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from bench.clusters import settle
from bench.context import Context
from bench.figure import Figure
from bench.sampling import timed
from tests.support.harness import OCI_MANIFEST, Agent, Cluster, Node, digest_of, image_manifest, wait_for
from tests.support.harness.disk_faults import fault_environment, fired, switch
from tests.support.harness.hub import Hub
from tests.support.harness.link import Link
from tests.support.harness.tools import Tools

REPOSITORY = "team/app"
ROUND_TRIP_SECONDS = 0.12
HEARTBEAT_SECONDS = 30


def small_blobs(count: int) -> list[bytes]:
    """From 256 bytes to 128 KiB, so on both sides of the limits that choose a blob's path."""
    return [os.urandom(256 << (number % 10)) for number in range(count)]


def push_blobs(node: Node, blobs: Sequence[bytes]) -> list[tuple[str, int]]:
    with ThreadPoolExecutor(4) as pool:
        return list(zip(pool.map(partial(node.push_blob, REPOSITORY), blobs), map(len, blobs), strict=True))


def push(node: Node, tag: str, blobs: Sequence[bytes]) -> None:
    config, *layers = push_blobs(node, blobs)
    node.push_manifest(REPOSITORY, tag, config, layers)


def run(cluster: Cluster, *arguments: str) -> None:
    result = cluster.run(*arguments)
    assert result.returncode == 0, result.stdout


def start_with_faults(context: Context, cluster: Cluster) -> None:
    for node in cluster.nodes:
        fault_environment(node, Tools(context.options.build).disk_faults)
    settle(cluster.start())


def delay_syncs(cluster: Cluster, *milliseconds: int) -> None:
    for node, delay in zip(cluster.nodes, milliseconds, strict=True):
        switch(node, f"sync-slow * {delay}", "sync-log *")


def syncs(cluster: Cluster) -> int:
    return sum(fired(node).count("sync-log") for node in cluster.nodes)


def preheat(context: Context) -> Iterator[Figure]:
    """Seven small images onto three idle agents, against one agent's pulls and half a second."""

    def pull_all(agent: Agent, images: dict[str, list[bytes]]) -> None:
        for tag, blobs in images.items():
            assert agent.pull_manifest(REPOSITORY, tag).status == 200
            assert all(agent.pull_blob(REPOSITORY, digest_of(blob)) == blob for blob in blobs)

    ours, pulls = [], []
    with Cluster(context.kraken, agents=3) as cluster:
        settle(cluster.start())
        time.sleep(HEARTBEAT_SECONDS)  # Until then, a preheat of all agents waits for those that no node has heard yet.
        for number in range(context.runs):
            images = {f"v{number}.{index}": small_blobs(2 + index) for index in range(7)}
            for tag, blobs in images.items():
                push(cluster.nodes[0], tag, blobs)
            pulls.append(timed(partial(pull_all, cluster.agents[0], images)) + 0.5)
            ours.append(timed(partial(run, cluster, "preheat", "start", *(f"{REPOSITORY}:{tag}" for tag in images), "--agents", "all")))
    yield Figure("paths/preheat", "s", ours, pulls, peer="pulls + 0.5 s", target=2, at_most=True)


def sick_node(context: Context) -> Iterator[Figure]:
    """A push of eight layers, on disks that need 15 ms for a sync. A slow one needs 100 ms."""
    with Cluster(context.kraken) as cluster:
        start_with_faults(context, cluster)
        node, _, sick = cluster.nodes

        def measure() -> list[float]:
            push(node, "first", small_blobs(9))
            return [timed(partial(push, node, "v", small_blobs(9))) for _ in range(context.runs)]

        delay_syncs(cluster, 15, 15, 15)
        healthy = measure()
        sick.pause()
        time.sleep(4)
        frozen = measure()
        sick.resume()
        settle(cluster)
        delay_syncs(cluster, 15, 15, 100)
        slow = measure()
    yield Figure("paths/push_frozen_node", "s", frozen, healthy, peer="healthy", target=1.3, at_most=True)
    yield Figure("paths/push_slow_disk", "s", slow, healthy, peer="healthy", target=1.3, at_most=True)


def push_syncs(context: Context) -> Iterator[Figure]:
    """A configuration and a layer together, and then their manifest."""
    delay = 80
    with Cluster(context.kraken) as cluster:
        start_with_faults(context, cluster)
        push(cluster.nodes[0], "first", small_blobs(2))
        delay_syncs(cluster, delay, delay, delay)
        seconds = [timed(partial(push, cluster.nodes[0], "v", small_blobs(2))) for _ in range(context.runs)]
    yield Figure("paths/push_syncs", "in a row", [1000 * one / delay for one in seconds], target=8, at_most=True)


def replicate(context: Context) -> Iterator[Figure]:
    """From the end of the pushes until the remote has every tag."""
    with Cluster(context.kraken, nodes=1) as far, Cluster(context.kraken) as cluster:
        remote = far.start().nodes[0]
        link = cluster.cleanup.enter_context(contextlib.closing(Link(remote.host, (remote.host, 15000), latency=ROUND_TRIP_SECONDS)))
        cluster.node_yaml = f"remotes: {{far: {{address: 'http://{link.address}', match: ['.*']}}}}\n"
        for node in cluster.nodes:
            cluster.write_config(node)
        settle(cluster.start())

        def round_trips(name: str, images: int, layers: int) -> float:
            pushed = {f"{name}.{index}": push_blobs(cluster.nodes[0], small_blobs(layers + 1)) for index in range(images)}
            with ThreadPoolExecutor(8) as pool:
                list(pool.map(lambda tag: cluster.nodes[0].push_manifest(REPOSITORY, tag, pushed[tag][0], pushed[tag][1:]), pushed))
            start = time.monotonic()
            for tag in pushed:
                wait_for(partial(has_tag, remote, tag), 90, f"the remote has {tag}")
            return (time.monotonic() - start) / ROUND_TRIP_SECONDS

        round_trips("first", 1, 1)
        for name, images, layers in (("layers", 1, 40), ("images", 18, 2)):
            values = [round_trips(f"{name}{number}", images, layers) for number in range(context.runs)]
            yield Figure(f"paths/replicate_many_{name}", "round trips", values, target=10, at_most=True)


def has_tag(node: Node, tag: str) -> bool:
    return node.pull_manifest(REPOSITORY, tag).status == 200


def write_index(root: Path) -> None:
    """An OCI layout of seven platforms with four layers each."""
    (root / "blobs/sha256").mkdir(parents=True)

    def store(content: bytes) -> tuple[str, int]:
        (root / "blobs" / digest_of(content).replace(":", "/")).write_bytes(content)
        return digest_of(content), len(content)

    def entry(media_type: str, content: bytes) -> dict[str, object]:
        digest, size = store(content)
        return {"mediaType": media_type, "digest": digest, "size": size}

    index_type, images = "application/vnd.oci.image.index.v1+json", []
    for architecture in ("amd64", "arm64", "arm", "386", "ppc64le", "s390x", "riscv64"):
        platform = {"os": "linux", "architecture": architecture}
        manifest = image_manifest(store(json.dumps(platform).encode()), list(map(store, small_blobs(4))))
        images.append(entry(OCI_MANIFEST, manifest) | {"platform": platform})
    index = json.dumps({"schemaVersion": 2, "mediaType": index_type, "manifests": images}).encode()
    (root / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [entry(index_type, index)]}))
    (root / "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')


def commands(context: Context) -> Iterator[Figure]:
    """`kraken push` and `kraken pull` over a slow link."""
    files, pushes, pulls, directories = 240, [], [], []
    with Cluster(context.kraken) as cluster:
        settle(cluster.start())
        host = cluster.nodes[0].host
        link = cluster.cleanup.enter_context(contextlib.closing(Link(host, (host, 15000), latency=ROUND_TRIP_SECONDS)))

        def round_trips(*arguments: str) -> float:
            return timed(partial(run, cluster, *arguments)) / ROUND_TRIP_SECONDS

        for number in range(context.runs):
            with tempfile.TemporaryDirectory() as root:
                image = f"{link.address}/team/app{number}:v"
                write_index(Path(root, "in"))
                pushes.append(round_trips("push", f"{root}/in", image))
                pulls.append(round_trips("pull", image, f"{root}/out"))
                Path(root, "files").mkdir()
                for index, content in enumerate(small_blobs(files)):
                    Path(root, "files", f"{index}.txt").write_bytes(content[: len(content) // 8])
                directories.append(round_trips("push", f"{root}/files", f"{image}-files") * 100 / files)
    yield Figure("paths/push_index", "round trips", pushes, target=12, at_most=True)
    yield Figure("paths/pull_index", "round trips", pulls, target=12, at_most=True)
    yield Figure("paths/push_100_files", "round trips", directories, target=10, at_most=True)


def hub_files(context: Context) -> Iterator[Figure]:
    """One host downloads 180 small files that only the hub has, as huggingface_hub does. Then another does."""

    def download(agent: Agent, name: str, files: dict[str, bytes]) -> None:
        commit = agent.registry("GET", f"/hf/api/models/{name}/revision/main").json()["sha"]

        def get(path: str) -> bytes:
            assert agent.registry("HEAD", f"/hf/{name}/resolve/{commit}/{path}").status == 200
            return agent.registry("GET", f"/hf/{name}/resolve/{commit}/{path}").body

        with ThreadPoolExecutor(8) as pool:
            assert list(pool.map(get, files)) == list(files.values())

    def requests() -> float:
        return sum(node.metric("kr_http_requests_total") - node.metric("kr_http_requests_total", server="admin") for node in cluster.nodes)

    cold, warm = [], []
    with Cluster(context.kraken, agents=2) as cluster, contextlib.closing(Hub(f"{cluster.subnet.prefix}.200")) as hub:
        hub.page_size = 1000
        cluster.node_yaml = f"backends: {json.dumps([hub.backend()])}\n"
        for node in cluster.nodes:
            cluster.write_config(node)
        start_with_faults(context, cluster)
        delay_syncs(cluster, 0, 0, 0)
        for number in range(context.runs):
            files = {f"{index}.json": content[: len(content) // 4] for index, content in enumerate(small_blobs(180))}
            hub.publish(name := f"team/set{number}", files)
            synced = syncs(cluster)
            download(cluster.agents[0], name, files)
            cold.append((syncs(cluster) - synced) / len(files))
            asked = requests()
            download(cluster.agents[1], name, files)
            warm.append((requests() - asked) / len(files))
    yield Figure("paths/hub_cold_syncs", "per file", cold, target=15, at_most=True)
    yield Figure("paths/hub_warm_requests", "per file", warm, target=0.2, at_most=True)


def replace(context: Context) -> Iterator[Figure]:
    """Until a node with new disks is ready, in a cluster of ten images. The first start counts as at least a second."""
    replaced, started = [], []
    for _ in range(context.runs):
        with Cluster(context.kraken) as cluster:
            started.append(max(timed(cluster.start), 1))
            settle(cluster)
            node, _, lost = cluster.nodes
            for number in range(10):
                node.push_image(f"team/app{number}", "v", small_blobs(3))
            lost.kill()
            shutil.rmtree(lost.folder)
            lost.start("--replace")
            replaced.append(timed(cluster.wait_ready))
    yield Figure("paths/replace", "s", replaced, started, peer="first start", target=3, at_most=True)


def retention(context: Context) -> Iterator[Figure]:
    """`kraken retention run` deletes 1,000 tags of one repository. Planning counts too."""
    tags, values = 1000, []
    with Cluster(context.kraken) as cluster:
        start_with_faults(context, cluster)
        node = cluster.nodes[0]
        digest = node.push_taggable(REPOSITORY, b"retention")
        assert node.put_tag(f"{REPOSITORY}:pr-first", digest).status == 200
        run(cluster, "retention", "set", "team/**", "--tags", "pr-.*", "--newest", "1")
        delay_syncs(cluster, 0, 0, 0)
        for number in range(context.runs):
            with ThreadPoolExecutor(16) as pool:
                list(pool.map(partial(node.put_tag, digest=digest), [f"{REPOSITORY}:pr-{number}.{index}" for index in range(tags)]))
            assert len(node.registry("GET", f"/v2/{REPOSITORY}/tags/list?n=1000").json()["tags"]) == tags
            before = syncs(cluster)
            run(cluster, "retention", "run", "--yes", "team/**")
            values.append(100 * (syncs(cluster) - before) / tags)
            assert len(node.registry("GET", f"/v2/{REPOSITORY}/tags/list").json()["tags"]) == 1
    yield Figure("paths/retention_syncs", "per 100 tags", values, target=10, at_most=True)
