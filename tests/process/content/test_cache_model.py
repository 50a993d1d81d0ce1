"""Random use of a cache, of an agent and of a second cache behind it. Rule numbers are those of docs/design/content-model.md.

One node's disk is always full, and another is removed from the ring and keeps running. KRAKEN_CONTENT_SEEDS selects the seeds.
"""

import random

import pytest

from tests.process.content.images import EVICTABLE_BYTES, Client, make_image, make_index
from tests.process.content.sites import Site
from tests.process.content.test_model import FRESH_SEEDS, eventually, expect, seeds
from tests.support.harness import digest_of, wait_for
from tests.support.harness.access import PASSWORD

STEPS = 10
TTL = {"build_index": {"upstream_tag_ttl": "1s"}}


class Centre(Site):
    def extra_yaml(self, process):
        self.eviction = {"above": int(process.index == 0), "down_to": 0, "interval": "1s"}
        return super().extra_yaml(process)

    def holders(self, layer):
        return sum(node.has_file(layer) for node in self.nodes)


def layers_of(image):
    return [digest_of(blob) for part in image.children or [image] for blob in part.blobs.values() if len(blob) >= EVICTABLE_BYTES]


class Run:
    def __init__(self, seed, centre, edge):
        self.random, self.centre, self.edge, self.upstream = random.Random(seed), centre, edge, centre.upstream
        self.name = f"upstream/seed{seed}"
        self.images, self.withdrawn, self.pinned, self.signatures = {}, {}, set(), {}  # by tag
        self.listed_tags, self.listed_signatures = set(), {}  # what a complete list has had
        self.serial = 0

    def node(self):
        return Client(self.random.choice(self.centre.nodes), self.name)

    def anyone(self):
        return Client(self.random.choice([*self.centre.nodes, *self.centre.agents * 3, *self.edge.nodes * 2]), self.name)

    def new_image(self, subject=None):
        self.serial += 1
        image = make_image(f"{self.name} {self.serial}", subject=subject)
        self.upstream.blobs.update({image.name: image.body, **image.blobs})
        return image

    def some_tag(self):
        return self.random.choice(sorted(self.images))

    def publish(self):
        image = make_index(self.new_image(), self.new_image()) if self.random.random() < 0.7 else self.new_image()
        tag = f"v{self.serial}"
        self.images[tag], self.signatures[tag] = image, []
        self.upstream.tags[tag] = self.upstream.put(image.body)

    def pull_whole(self, client, tag, why):
        image = (self.images | self.withdrawn)[tag]
        if tag in self.images or tag in self.pinned:
            expect(client.resolve(tag), image.name, why)
        expect(client.can_pull(image), True, why)

    def pull(self):
        client, tag = self.anyone(), self.some_tag()
        image = self.images[tag]
        expect(client.resolve(tag), image.name, "rule 1: an upstream's tag")
        expect(client.can_pull(self.random.choice(image.children or [image])), True, "rule 1: one platform")

    def sign(self):
        client, tag = self.anyone(), self.some_tag()
        image = self.images[tag]
        signature = self.new_image(image)
        self.signatures[tag].append(signature)
        self.upstream.referrers.setdefault(image.name, []).append(signature.descriptor())
        names = sorted(one.name for one in self.signatures[tag])
        eventually(lambda: expect(client.referrers(image), names, "rule 13: a new signature"))
        self.listed_signatures[tag, client.server.name, client.server.host] = set(names)

    def list_tags(self):
        client = self.anyone()
        eventually(lambda: expect(set(client.tags()) - self.pinned, set(self.images) - self.pinned, "rules 13 and 16: the upstream's tags"))
        self.listed_tags = self.listed_tags or set(self.images)

    def pin(self):
        tag = self.some_tag()
        self.centre.command("cache", "pin", f"{self.name}:{tag}")
        self.pinned.add(tag)
        self.check_pins()

    def pin_what_a_neighbour_has(self):
        """As with a shared base image, the nodes have the layers already, but for another repository."""
        self.publish()
        tag = f"v{self.serial}"
        neighbour = Client(self.random.choice(self.centre.nodes), f"{self.name}-neighbour")
        expect(neighbour.can_pull(self.images[tag]), True, "rule 1: the same image in another repository")
        self.centre.command("cache", "pin", f"{self.name}:{tag}")
        self.pinned.add(tag)
        image, blobs_path = self.images[tag], f"/{self.name.rpartition('/')[2]}/blobs/"

        def upstream_was_asked():
            asked = {path.rpartition("/")[2] for path in list(self.upstream.requests) if blobs_path in path}
            unasked = {name for part in image.children or [image] for name in part.blobs} - asked
            expect(unasked, set(), "rule 12: blobs that a pin has not claimed for its repository")

        def pull_without_upstream():  # or else the pull itself would complete the image
            self.upstream.refusals[blobs_path] = 404
            is_whole = self.node().can_pull(self.images[tag])
            self.upstream.refusals.clear()
            expect(is_whole, True, "rule 12: a pinned image whose layers another repository brought")

        self.check_pins()
        eventually(upstream_was_asked)
        eventually(pull_without_upstream)

    def check_pins(self):
        for tag in self.pinned:
            layers = layers_of((self.images | self.withdrawn)[tag])
            eventually(lambda layers=layers: expect(min(map(self.centre.holders, layers)), 2, "rule 12: replicas of a pinned image"))

    def withdraw(self):
        if len(self.images) > 1:
            tag = self.some_tag()
            image = self.images[tag]
            self.pull_whole(self.node(), tag, "rule 1: pull")
            wait_for(lambda: all(any(node.has_file(layer) for node in self.centre.nodes[1:]) for layer in layers_of(image)), 30, "a node with room has it")
            del self.upstream.tags[tag]
            for part in {image, *image.children}:
                del self.upstream.blobs[part.name]
            self.withdrawn[tag] = self.images.pop(tag)
            client, wanted = self.anyone(), image.name if tag in self.pinned else 404
            eventually(lambda: expect(client.resolve(tag), wanted, "rule 16: a tag that the upstream has deleted"))

    def outage(self):
        self.upstream.refusals["/"] = 503
        self.centre.command("retention", "run", "--yes")
        client, tag = self.node() if self.random.random() < 0.5 else Client(self.edge.nodes[0], self.name), self.some_tag()
        for method in ("HEAD", "GET"):
            expect(client.request(method, f"manifests/unknown{self.serial}").status, 503, "rule 13: an unknown tag")
        answer = client.request("GET", "tags/list")
        if answer.status != 503:
            expect(set(answer.json()["tags"]) >= self.listed_tags - set(self.withdrawn), True, "rule 13: a stale tag list")
        if (listed := client.referrers(self.images[tag])) != 503:
            expect(set(listed) >= self.listed_signatures.get((tag, client.server.name, client.server.host), set()), True, "rule 13: stale referrers")
        for kept in self.pinned | set(self.withdrawn):
            self.pull_whole(self.node(), kept, "rules 12 and 14: a kept image during an outage")
        self.upstream.refusals.clear()
        for node in self.centre.nodes + self.edge.nodes:
            probe = Client(node, self.name)
            wait_for(lambda probe=probe: probe.resolve(f"probe{random.random()}") == 404, 60, "the node reaches its upstream again", interval=0.3)

    def expire(self):
        going = [layer for tag, image in self.images.items() if tag not in self.pinned for layer in layers_of(image)]

        def run():
            self.centre.command("retention", "run", "--yes")
            expect(sum(map(self.centre.holders, going)), 0, "rules 11 and 14: layers of expired images")

        def dry_run():  # repeated, since a scheduled run may ask meanwhile
            self.upstream.requests.clear()
            self.centre.command("retention", "run", "--dry-run")
            expect(self.upstream.requests, [], "rule 11: requests of a dry run")

        eventually(run)
        eventually(dry_run)
        self.check_pins()
        for tag in self.withdrawn:
            self.pull_whole(self.node(), tag, "rule 14: a withdrawn image after its period")

    def execute(self):
        self.upstream.tags, self.upstream.referrers = {}, {}
        weights = {self.publish: 3, self.pull: 6, self.sign: 2, self.list_tags: 1, self.pin: 1, self.withdraw: 1, self.outage: 0.7, self.expire: 0.2}
        for operation in [
            self.publish,
            self.publish,
            self.pull,
            self.pin_what_a_neighbour_has,
            *self.random.choices(list(weights), list(weights.values()), k=STEPS),
            self.expire,
        ]:
            print(operation.__name__)
            operation()
        for tag in self.pinned:
            self.centre.command("cache", "unpin", f"{self.name}:{tag}")
        self.centre.command("cache", "drop", self.name)


def remove_last_node(centre):
    removed = centre.nodes.pop()
    centre.cleanup.callback(removed.kill)
    for node in centre.nodes:
        centre.write_config(node)
        node.stop()
        node.start()
        centre.wait_ready([node])
    wait_for(lambda: "safe to stop" in centre.run("status").stdout, 90, "the node has left the ring", interval=0.5)
    expect(Client(removed, "upstream/any").resolve("v1"), 503, "rule 15: a removed node")


def run_seeds(kraken, chosen):
    settings = {"gc": {"cache_expiry": "2s", "hold": "1s", "grace": "1s"}, "raft": {"shards": 2, "adopt_after": "1s"}, "retention": [], **TTL}
    with Centre(kraken, nodes=4, agents=1, **settings) as centre:
        security = {"basic": {"username": "replicator", "password": PASSWORD}, "tls": {"cas": [{"path": centre.ca}]}}
        backend = {"registry_blob": {"address": f"{centre.nodes[1].host}:15000", "security": security}}
        with Site(kraken, backends=[{"namespace": "^upstream/", "backend": backend}], **TTL) as edge:
            centre.start()
            edge.start()
            for seed in chosen:
                print(f"seed {seed}")
                if seed == chosen[1 % len(chosen)]:
                    remove_last_node(centre)
                Run(seed, centre, edge).execute()


@pytest.mark.slow
@pytest.mark.timeout(300 + 120 * len(seeds()))
def test_two_caches_keep_their_promises(kraken):
    run_seeds(kraken, seeds())


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.timeout(300 + 120 * FRESH_SEEDS)
def test_two_caches_keep_their_promises_with_fresh_seeds(kraken):
    first = random.SystemRandom().randrange(1_000, 1_000_000_000)
    run_seeds(kraken, range(first, first + FRESH_SEEDS))
