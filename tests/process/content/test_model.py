"""Random operations on two real clusters, compared with model.py. Rule numbers are those of docs/design/content-model.md.

KRAKEN_CONTENT_SEEDS selects the seeds (`7` or `1-200`), KRAKEN_CONTENT_NODES the size of the source cluster. A seed fixes the
operations, not the timing. Seeds share the clusters, and each has a repository of its own.
"""

import contextlib
import os
import random
import re
import time
from collections.abc import Callable

import pytest

from tests.process.content.images import EVICTABLE_BYTES, Client, Image, make_image, make_index
from tests.process.content.model import Repository
from tests.process.content.sites import Site
from tests.support.harness import SLACK, random_bytes, wait_for
from tests.support.harness.health import check_fault, check_recovery

STEPS = 30
FRESH_SEEDS = 20
CONVERGENCE_SECONDS = 75  # tasks are retried at least once a minute


def seeds() -> range:
    first, _, last = os.environ.get("KRAKEN_CONTENT_SEEDS", "1-3").partition("-")
    return range(int(first), int(last or first) + 1)


def expect(seen: object, wanted: object, what: str) -> None:
    assert seen == wanted, f"{what}: got {seen}, the model says {wanted}"


class Run:
    def __init__(self, seed: int, source: Site, replica: Site) -> None:
        self.random, self.source, self.replica = random.Random(seed), source, replica
        self.model = Repository(f"{'prod' if seed % 3 == 0 else 'ci'}/seed{seed}")
        self.tag_names = ["v1", "v2", "latest"] if seed % 3 == 0 else ["pr-1", "pr-2", "pr-3", "pr-4", "latest"]
        self.base_layer = random_bytes(EVICTABLE_BYTES, seed)
        self.signatures: set[Image] = set()

    @property
    def client(self) -> Client:
        return Client(self.random.choice(self.source.nodes), self.model.name)

    @property
    def bucket_is_down(self) -> bool:
        return self.source.backend.process is None

    def new_image(self, subject: Image | None = None) -> Image:
        algorithm = self.random.choice(["sha256", "sha256", "sha256", "sha512"])
        return make_image(f"{self.model.name} {self.random.random()}", algorithm, subject, self.random.choice([self.base_layer, None]))

    def some_image(self) -> Image | None:
        images = [image for image in self.model.live() if image not in self.signatures]
        return self.random.choice(images) if images else None

    def put(self, send: Callable[[Image, str | None], int], image: Image, tag: str | None) -> None:
        print(f"    {tag} -> {image.name[:19]}")
        expect(send(image, tag), self.model.put(image, tag, self.bucket_is_down), "rules 1 and 2: status of a push")

    def push(self) -> None:
        image = make_index(self.new_image(), self.new_image()) if self.random.random() < 0.2 else self.new_image()
        self.put(self.client.push, image, self.random.choice([*self.tag_names, None]))

    def retag(self) -> None:
        if image := self.some_image():
            self.put(self.client.put, image, self.random.choice(self.tag_names))

    def sign(self) -> None:
        if image := self.some_image():
            signature, tag = self.random.choice([(self.new_image(image), None), (self.new_image(), image.cosign_tag)])
            self.signatures.add(signature)
            self.put(self.client.push, signature, tag)

    def delete_tag(self) -> None:
        if self.model.tags:
            tag = self.random.choice(sorted(self.model.tags))
            print(f"    {tag}")
            expect(self.client.delete(tag), self.model.delete_tag(tag), "rule 1: status of a tag's delete")

    def delete_image(self) -> None:
        if image := self.some_image():
            print(f"    {image.name[:19]}")
            status = self.client.delete(image.name)
            # The bucket may hold a protected tag for a restored image.
            if status == 503 and self.bucket_is_down and self.model.name.startswith("prod/"):
                return
            expect(status, self.model.delete_image(image), "rule 1: status of an image's delete")

    def undelete(self) -> None:
        if self.model.recoverable and not self.bucket_is_down:
            image = self.random.choice(list(self.model.recoverable))
            print(f"    {image.name[:19]}")
            self.source.command("repo", "undelete", f"{self.model.name}@{image.sha256}")
            self.model.undelete(image)

    def retention(self) -> None:
        self.check_source()
        self.source.command("retention", "run", "--yes")
        self.model.apply_retention()
        expect(self.client.tags(may_be_unknown=self.bucket_is_down), sorted(self.model.tags), "rule 7: tags after retention")

    def evict(self) -> None:
        if (image := self.some_image()) and not self.bucket_is_down:
            wait_for(lambda: not self.source.has_layer(image), CONVERGENCE_SECONDS, "rules 3 and 4: an idle layer is written back and evicted")

    def bucket_outage(self) -> None:
        if self.bucket_is_down:
            self.source.end_outage()
        else:
            self.check_source()  # after which the cluster holds every manifest
            self.source.backend.stop()

    def replica_outage(self) -> None:
        if self.replica.nodes[0].alive():
            self.replica.nodes[0].kill()
        else:
            self.replica.restart()

    def kill(self) -> None:
        self.source.restart()

    def restore(self) -> None:
        self.settle()
        self.source.restart(wipe=True)
        self.model.restore()

    def backup(self) -> None:
        if not self.bucket_is_down:  # it may have the only copy of a layer
            self.source.command("backup", "create", "--take-over")
            self.source.command("backup", "prune", "--yes", "--keep-last", "1", "--keep-days", "0")

    def restore_backup(self) -> None:
        self.settle()
        self.backup()
        self.source.restart(wipe=True)
        self.source.command("backup", "restore", "--yes")
        self.model.restore_backup()
        self.check_source()
        self.source.command("backup", "resume", "--yes")

    def use_cache(self) -> None:
        image, upstream = make_image(str(self.random.random())), self.source.upstream
        tag, cache = image.sha256[7:19], self.source.client(f"upstream/{self.model.name}")
        upstream.blobs.update(image.blobs)
        upstream.tags[tag] = upstream.put(image.body)
        expect(Client(self.source.agents[0], cache.repository).resolve(tag), image.name, "rule 1: an upstream's tag at an agent")
        expect(cache.resolve(tag), image.name, "rule 1: a cached tag")
        expect([cache.exists(f"blobs/{name}") for name in image.blobs], [True, True], "rule 1: HEAD of an upstream's blobs")
        expect(cache.can_pull(image), True, "rule 1: pull through the cache")
        upstream.blobs.clear()
        # A streamed pull ends just before its blob is recorded.
        wait_for(lambda: cache.can_pull(image), 5, "rule 5: pull after the upstream lost the image")
        expect((cache.delete(tag), cache.resolve(tag)), (202, 404), "rule 8: delete of a cached tag")

    def check(self, client: Client, images: list[Image], where: str) -> None:
        model = self.model
        expect(client.tags(may_be_unknown=self.bucket_is_down), sorted(model.tags), f"{where}: tag list")
        for tag, image in model.tags.items():
            expect(client.resolve(tag), image.name, f"{where}: tag")
        for gone in sorted(model.used_tags - set(model.tags)) + [image.name for image, exists in model.images.items() if not exists]:
            expect(client.exists(f"manifests/{gone}"), False, f"rule 8, {where}: deleted {gone[:19]} exists")
        for image in images:
            expect(client.resolve(image.name), image.name, f"{where}: manifest")
            expect(client.referrers(image), model.referrers(image), f"{where}: referrers")
            if not self.bucket_is_down:  # else its layers may be evicted
                wait_for(lambda image=image: client.can_pull(image), 10, f"rule 4, {where}: {image} can be pulled")

    def check_source(self) -> None:
        self.check(self.client, self.model.live(), "source")
        agent = Client(self.source.agents[0], self.model.name)
        for tag, image in self.model.tags.items():
            answer = agent.request("GET", f"manifests/{tag}")
            expect(answer.status, 200, "agent: status of a tag")
            expect(answer.body, image.body, "agent: tag")
            if not self.bucket_is_down:
                expect(agent.can_pull(image), True, f"rule 4, agent: {image} can be pulled")

    def check_replica(self) -> None:
        # An image whose tag moved before it was sent need not arrive.
        self.check(self.replica.client(self.model.name), list(self.model.tags.values()), "rule 9, replica")
        planned = re.findall(rf"{self.model.name}:(pr-\d)", self.replica.command("retention", "run", "--dry-run"))
        expect(sorted(planned), sorted(self.model.expired(undated=set())), "rule 7: retention on the replica")

    def check_bucket(self) -> None:
        model = self.model
        for tag in sorted(model.used_tags):
            expect(self.source.backend.tag(model.name, tag), model.tags[tag].sha256 if tag in model.tags else None, "rule 3: tag in the bucket")
        for image, exists in model.images.items():
            for link in self.source.links(model.name, image):
                expect(link.exists(), exists, f"rule {3 if exists else 8}: {'manifest' if link.name == 'link' else 'referrer'} link in the bucket")

    def end_outages(self) -> None:
        self.source.end_outage()
        if not self.replica.nodes[0].alive():
            self.replica.restart()

    def settle(self) -> None:
        self.end_outages()
        eventually(self.check_bucket)
        eventually(self.check_replica)

    def use_source(self) -> None:
        """Like a build: looks for a tag, which needs the bucket, then pushes it and pulls it through an agent."""
        tag = os.urandom(8).hex()
        node, agent = self.source.client("probe/health"), Client(self.source.agents[0], "probe/health")
        image = make_image(tag, layer=tag.encode())
        expect(agent.resolve(tag), 404, "a new tag")
        expect(node.push(image, tag), 201, "a push")
        expect(agent.can_pull(image), True, "a pull")

    def check_health(self) -> None:
        (check_fault if self.bucket_is_down else check_recovery)(self.source.nodes, [self.use_source])

    def execute(self) -> None:
        weights = {
            self.push: 9,
            self.retag: 4,
            self.sign: 4,
            self.delete_tag: 2,
            self.delete_image: 3,
            self.undelete: 3,
            self.retention: 2,
            self.check_source: 2,
            self.bucket_outage: 2,
            self.restore: 1.5,
            self.restore_backup: 1.5,
            self.backup: 1,
            self.evict: 1,
            self.replica_outage: 1,
            self.kill: 0.5,
            self.use_cache: 0.5,
        }
        for operation in [self.end_outages, *self.random.choices(list(weights), list(weights.values()), k=STEPS), self.settle, self.check_source]:
            print(operation.__name__)
            operation()
            if operation in (self.bucket_outage, self.replica_outage, self.kill, self.restore, self.restore_backup, self.settle):
                self.check_health()


def eventually(check: Callable[[], None]) -> None:
    """Repeats `check` until it passes, and raises its own error if it never does."""
    deadline = time.monotonic() + CONVERGENCE_SECONDS * SLACK
    while time.monotonic() < deadline:
        with contextlib.suppress(AssertionError):
            return check()
        time.sleep(0.5)
    return check()


def run_seeds(kraken: str, chosen: range) -> None:
    nodes = int(os.environ.get("KRAKEN_CONTENT_NODES", "3"))
    with Site(kraken) as replica, Site(kraken, nodes=nodes, agents=1, remotes={"replica": replica.as_remote()}) as source:
        replica.start()
        source.start()
        for seed in chosen:
            print(f"seed {seed}")
            try:
                Run(seed, source, replica).execute()
            except Exception as error:
                variables = f"KRAKEN_CONTENT_SEEDS={seed} KRAKEN_CONTENT_NODES={len(source.nodes)}"
                error.add_note(f"replay: {variables} python3 -m pytest --kraken {kraken} tests/process/content/test_model.py -m 'not long' -s")
                raise


@pytest.mark.slow
@pytest.mark.timeout(600 + 120 * len(seeds()))
def test_two_clusters_agree_with_the_model(kraken: str) -> None:
    run_seeds(kraken, seeds())


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.timeout(600 + 120 * FRESH_SEEDS)
def test_fresh_seeds_agree_with_the_model(kraken: str) -> None:
    first = random.SystemRandom().randrange(1_000, 1_000_000_000)
    run_seeds(kraken, range(first, first + FRESH_SEEDS))
