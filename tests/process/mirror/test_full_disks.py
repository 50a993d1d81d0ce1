"""Mirrors whose disks are full of cached layers. docs/design/disk-space.md has the rules."""

import contextlib
import hashlib
import itertools
import os
import random
import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.harness import SECURE, UNREACHABLE, Connection, Production, digest_of, wait_for
from tests.support.harness.disks import small_disk
from tests.support.harness.pulls import check_pull

MB = 1 << 20
DISK_BYTES = 96 * MB
CACHE = "upstream/app"


class Mirror(Production):
    eviction = Production.eviction | {"above": 90, "down_to": 80, "idle": "0s", "interval": "1m"}

    def complete(self, process, text):
        disk = f"{process.folder}/disk"
        text = text.replace(f"{process.folder}/blobs", f"{disk}/blobs")
        text = text.replace(f"{process.folder}/uploads\n  reserve: 64MB", f"{disk}/uploads\n  reserve: 16MB")
        assert process.role != "node" or f"{disk}/uploads" in text
        return super().complete(process, text)

    def layers_on(self, node):
        return {"sha256:" + path.name for path in Path(node.folder, "disk/blobs").glob("*/*/" + "?" * 64)}


@contextlib.contextmanager
def full_mirror(kraken, **options):
    with contextlib.ExitStack() as stack:
        mirror = stack.enter_context(Mirror(kraken, **options))
        for node in mirror.nodes:
            stack.enter_context(small_disk(f"{node.folder}/disk", str(DISK_BYTES)))
            stack.callback(node.kill)
        yield mirror.start()


def cache_layer(mirror, size):
    layer, tag = os.urandom(size), os.urandom(4).hex()
    check_pull(mirror.nodes[0], CACHE, tag, mirror.upstream.image(tag, [layer]), [layer])
    wait_for(lambda: digest_of(layer) in mirror.layers_on(mirror.nodes[0]), 30, "the node stores the layer")
    return digest_of(layer)


@contextlib.contextmanager
def download(node, digest):
    """A response that has begun, and that is read only as fast as the caller does."""
    with contextlib.closing(Connection(node.host, node.registry_port, SECURE[node.host], timeout=120)) as connection:
        connection.request("GET", f"/v2/{CACHE}/blobs/{digest}")
        response = connection.getresponse()
        assert response.status == 200, response.read()
        yield response


def test_what_cannot_fit_evicts_nothing_and_what_can_spares_open_layers(kraken):
    with full_mirror(kraken, nodes=1, agents=1) as mirror:
        node = mirror.nodes[0]
        layers = [cache_layer(mirror, 24 * MB) for _ in range(3)]

        huge = os.urandom(92 * MB)
        path = f"/v2/{CACHE}/blobs/{digest_of(huge)}"
        check_pull(node, CACHE, "huge", mirror.upstream.image("huge", [huge]), [huge])
        assert node.registry("GET", path, headers={"Range": "bytes=1000-"}).body == huge[1000:]
        assert mirror.agents[0].registry("GET", path).status == 503, "the runtime can turn to the upstream"
        mirror.upstream.blobs[digest_of(huge)] = bytes(len(huge))
        with pytest.raises((AssertionError, *UNREACHABLE)):
            node.pull_blob(CACHE, digest_of(huge))

        refused = mirror.run("cache", "pin", f"{CACHE}:huge")
        assert refused.returncode != 0 and "budget for pins" in refused.stdout, refused
        assert mirror.layers_on(node) >= set(layers)

        with download(node, layers[0]) as oldest:
            time.sleep(2.1)  # a file records one read in two seconds
            for newer in layers[1:]:
                node.pull_blob(CACHE, newer)
            node.push_image("team-a/app", "v1", [os.urandom(20 * MB)])
            kept = mirror.layers_on(node) & set(layers)
            assert layers[0] in kept and len(kept) == 2
            assert digest_of(oldest.read()) == layers[0]


def test_files_without_a_record_are_evicted(kraken):
    with full_mirror(kraken, nodes=1, agents=0) as mirror:
        node = mirror.nodes[0]
        pushed = node.push_image("team-a/app", "v1", [os.urandom(10 * MB)])[1]
        evicted = [os.urandom(22 * MB) for _ in range(2)]
        for layer in evicted:
            check_pull(node, CACHE, digest_of(layer)[-8:], mirror.upstream.image(digest_of(layer)[-8:], [layer]), [layer])
        cache_layer(mirror, 60 * MB)
        last = cache_layer(mirror, 21 * MB)
        node.stop()
        for layer in evicted:
            name = digest_of(layer).removeprefix("sha256:")
            Path(node.folder, "disk/blobs", name[:2], name[2:4], name).write_bytes(layer)
        mirror.wait_ready([node.start()])

        node.push_image("team-a/app", "v2", [os.urandom(60 * MB)])
        assert not mirror.layers_on(node) & {last, *map(digest_of, evicted)}
        assert all(digest_of(node.pull_blob("team-a/app", digest)) == digest for digest in pushed)


def test_concurrent_pulls_of_large_layers_leave_the_whole_cache_evictable(kraken):
    with full_mirror(kraken, nodes=3, agents=0, max_replica=3) as mirror:
        mirror.nodes[0].push_image("team-a/app", "v1", [os.urandom(16 * MB)])
        layers = [os.urandom(18 * MB) for _ in range(8)]
        manifests = [mirror.upstream.image(f"v{index}", [layer]) for index, layer in enumerate(layers)]

        def pull_all(client):
            for turn in range(len(layers)):
                index = (turn + 2 * client) % len(layers)
                check_pull(mirror.nodes[(turn + client) % 3], CACHE, f"v{index}", manifests[index], [layers[index]])

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(pull_all, range(4)))
        digest = digest_of(large := os.urandom(55 * MB))
        mirror.nodes[0].push_image("team-a/app", "v2", [large])
        wait_for(lambda: all(digest in mirror.layers_on(node) for node in mirror.nodes), 60, "every node makes room for it")


class Layers(dict):
    """The upstream's blobs. A layer is kept as its serial number and size, because the working set is large."""

    noise = os.urandom(12 * MB)

    def content(self, serial, size):
        return serial.to_bytes(8, "big") + self.noise[: size - 8]

    def get(self, digest, default=None):
        found = super().get(digest, default)
        return self.content(*found) if isinstance(found, tuple) else found


class Churn:
    """Clients that fail on their first error. They avoid a node only while it is being replaced."""

    def __init__(self, mirror):
        self.mirror, self.ended = mirror, threading.Event()
        self.serving, self.users, self.lock = list(mirror.nodes), [], threading.Lock()
        self.blobs = mirror.upstream.blobs = Layers(mirror.upstream.blobs)
        self.images, self.pushed, self.pulled_bytes = [], [], 0
        self.working_set = 6 * DISK_BYTES * len(mirror.nodes)
        total = 0
        while total < self.working_set:
            recipe = (len(self.images), random.randrange(MB, 8 * MB))
            layer = self.blobs.content(*recipe)
            self.images.append((f"v{recipe[0]}", mirror.upstream.image(f"v{recipe[0]}", [layer]), recipe))
            self.blobs[digest_of(layer)] = recipe
            total += len(layer)
        self.pinned = self.images[:3]

    @contextlib.contextmanager
    def some_node(self):
        with self.lock:
            node = random.choice(self.serving)
            self.users.append(node)
        try:
            yield node
        finally:
            with self.lock:
                self.users.remove(node)

    def pull_image(self, host, image):
        tag, manifest, recipe = image
        check_pull(host, CACHE, tag, manifest, [self.blobs.content(*recipe)])
        with self.lock:
            self.pulled_bytes += recipe[1]

    def pull(self):
        with self.some_node() as node:
            self.pull_image(node, random.choice(self.images))

    def pull_through_agent(self):
        self.pull_image(self.mirror.agents[0], random.choice(self.images))

    def read_slowly(self):
        digest, seen = digest_of(self.blobs.content(*random.choice(self.images)[2])), hashlib.sha256()
        with self.some_node() as node, download(node, digest) as response:
            while part := response.read(64 << 10):
                seen.update(part)
                time.sleep(0.1)
        assert f"sha256:{seen.hexdigest()}" == digest

    def push(self):
        layer = os.urandom(random.randrange(100_000, 3 * MB))
        with self.some_node() as node:
            self.pushed += node.push_image("team-a/app", os.urandom(4).hex(), [layer])[1]
        self.ended.wait(2)

    def check_status(self):
        """Every push and pull succeeds, so no node may say otherwise."""
        with self.some_node() as node:
            problems = node.status()["problems"]
            assert node.metric("kraken_disk_full", store="blobs") == 0, problems
        assert not {one["code"] for one in problems} & {"no_pushes", "no_copy", "pushes_failing", "pulls_failing"}, problems
        self.ended.wait(1)

    def repeat(self, action):
        try:
            while not self.ended.is_set():
                action()
        finally:
            self.ended.set()

    def replace(self, node):
        with self.lock:
            self.serving.remove(node)
        wait_for(lambda: node not in self.users, 120, "the node's clients have finished")
        node.kill()
        wait_for(lambda: "down" in {one["code"] for one in self.serving[0].status()["problems"]}, 60, "the status misses the node")
        for directory in ("metadata", "disk/blobs", "disk/uploads"):
            shutil.rmtree(Path(node.folder, directory))
        self.mirror.wait_ready([node.start("--replace")], 120)
        with self.lock:
            self.serving.append(node)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.timeout(1500)
def test_nothing_fails_with_a_working_set_of_six_times_the_disks(kraken):
    with full_mirror(kraken, nodes=3, agents=1, max_replica=3) as mirror:
        churn = Churn(mirror)
        for tag, _, _ in churn.pinned:
            pinned = mirror.run("cache", "pin", f"{CACHE}:{tag}")
            assert pinned.returncode == 0, pinned
        actions = [churn.pull, churn.pull, churn.pull_through_agent, churn.read_slowly, churn.read_slowly, churn.push, churn.check_status]
        with ThreadPoolExecutor(len(actions)) as pool:
            clients = [pool.submit(churn.repeat, action) for action in actions]
            try:
                if not churn.ended.wait(240):
                    churn.replace(mirror.nodes[-1])
                churn.ended.wait(360)
            finally:
                churn.ended.set()
            for client in clients:
                client.result()

        assert churn.pulled_bytes > churn.working_set
        assert all(node.metric("kraken_blobs_evicted_bytes_total") > DISK_BYTES for node in mirror.nodes)
        pinned = {digest_of(churn.blobs.content(*recipe)) for _, _, recipe in churn.pinned}
        wait_for(lambda: all(mirror.layers_on(node) >= pinned for node in mirror.nodes), 120, "every node has the pinned layers")
        wait_for(lambda: not any(node.status()["problems"] for node in mirror.nodes), 120, "the status is healthy")
        for digest, node in zip(churn.pushed, itertools.cycle(mirror.nodes)):
            assert digest_of(node.pull_blob("team-a/app", digest)) == digest
        mirror.upstream.refusals["/"] = 503
        for image, node in itertools.product(churn.pinned, mirror.nodes):
            churn.pull_image(node, image)
