"""Random histories that end in a disaster, compared with model.py. Rule numbers are those of docs/design/backup.md.

After commands that exit with 0, each user must get exactly the model's answers. KRAKEN_CONTENT_SEEDS selects the seeds, and
KRAKEN_CONTENT_NODES the size of the cluster.
"""

import os
import random
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.process.backup.site import BackupSite, GrantedSite, corrupt, files_in
from tests.process.content.images import Image, make_image, make_index
from tests.process.content.model import Permissions, Repository
from tests.process.content.test_model import eventually, expect, seeds
from tests.support.harness import digest_of, request
from tests.support.harness.access import HASH, basic

TAGS = ["v1", "v2", "latest"]
FRESH_SEEDS = 100


class Run:
    def __init__(self, seed: int, site: GrantedSite) -> None:
        self.random, self.site = random.Random(seed), site
        self.stored = [Repository("team-a/app"), Repository("team-b/app")]  # in the bucket
        self.repositories = [*self.stored, Repository("local/app")]
        self.open = self.repositories  # those whose content clients can see
        self.permissions = Permissions()
        self.saved: list[Repository] = []  # with images in the last backup
        self.fate = self.random.choice(["destroyed", "destroyed", "lagging", "ahead"])

    def steps(self, count: int, weights: dict[Callable[[], None], float]) -> None:
        for operation in self.random.choices(list(weights), list(weights.values()), k=count):
            print(operation.__name__)
            operation()

    def new_image(self, subject: Image | None = None) -> Image:
        return make_image(str(self.random.random()), self.random.choice(["sha256", "sha256", "sha512"]), subject, self.random.choice([b"base", None]))

    def put(self, model: Repository, image: Image, tag: str | None) -> None:
        print(f"    {model.name}:{tag} -> {image.sha256[:19]}")
        expect(self.site.client(model.name).push(image, tag), model.put(image, tag), "status of a push")

    def push(self, among: list[Repository] | None = None) -> None:
        image = make_index(self.new_image(), self.new_image()) if self.random.random() < 0.2 else self.new_image()
        self.put(self.random.choice(among or self.repositories), image, self.random.choice([*TAGS, None]))

    def change(self) -> None:
        if not self.open:
            return
        model = self.random.choice(self.open)
        client, kind = self.site.client(model.name), self.random.choice(["push", "retag", "retag", "sign", "delete tag", "delete image"])
        if kind == "push" or not model.tags:
            self.push([model])
            return
        image, tag = self.random.choice(model.live()), self.random.choice(sorted(model.tags))
        print(f"    {kind}: {model.name} {tag} {image.sha256[:19]}")
        if kind == "retag":
            self.put(model, self.random.choice(list(model.images)), tag)  # a deleted image is pushed again
        elif kind == "sign":
            self.put(model, self.new_image(image), None)
        elif kind == "delete tag":
            expect(client.delete(tag), model.delete_tag(tag), "status of a tag's delete")
        else:
            expect(client.delete(image.name), model.delete_image(image), "status of an image's delete")

    def read(self) -> None:
        """Imports manifests from the bucket, as hosts that have the layers do."""
        client = self.site.client(self.random.choice(self.stored).name)
        for tag in TAGS:
            client.resolve(tag)

    def grant(self) -> None:
        user, permission, model = (self.random.choice(among) for among in (["alice", "carol", "dave"], ["pull", "push"], self.repositories))
        if user != "alice" and user not in self.permissions.users:
            assert request("PUT", self.site.nodes[0].host, 14002, f"/rights/users?name={user}", body=HASH.encode()).status == 200
            self.permissions.users.add(user)
        self.site.command("grant", f"user:{user}", permission, model.name)
        self.permissions.granted.add((user, permission, model.name))

    def revoke(self) -> None:
        if not self.open or not self.permissions.granted:
            return
        user, permission, name = rule = self.random.choice(sorted(self.permissions.granted))
        self.permissions.granted.remove(rule)
        expect(self.site.run("revoke", f"user:{user}", permission, name).returncode, self.permissions.allow(*rule), "rule 2: a revoked permission remains")

    def rot(self) -> None:
        image, model = make_image(str(self.random.random())), self.repositories[-1]
        self.put(model, image, None)
        self.site.backup("create")
        blob = self.random.choice([image.body, *image.blobs.values()])
        paths = [Path(node.blob_file(digest_of(blob))) for node in self.site.nodes if node.has_file(digest_of(blob))]
        for path in paths[: self.random.choice([1, 2])]:
            corrupt(path)
        self.site.command(*self.random.choice([["repair", "images"], ["backup", "restore", "--yes", "--repo", model.name]]))
        expect({path.read_bytes() == blob for path in paths}, {True}, "rule 6: files are intact after a repair")

    def rehearse(self) -> None:
        site = self.site
        site.backup("create")
        for node in site.nodes:
            node.kill()  # so that any change is the spare's
        with BackupSite(site.kraken, **{key: site.settings[key] for key in ("backends", "notifications", "backup")}) as spare:
            spare.start()
            before, events = files_in(site.location, site.backend.root), len(site.webhook.events)
            spare.backup("restore", "--yes")
            spare.refused(1, "resume", "--yes")
            assert spare.client("team-a/app").push(self.new_image(), "latest") == 201
            for command in (["verify"], ["create"], ["prune", "--yes", "--keep-last", "1", "--keep-days", "0"]):
                spare.run("backup", *command)
        expect((files_in(site.location, site.backend.root) == before, len(site.webhook.events)), (True, events), "rule 4: nothing outside has changed")
        site.restart()

    def restore_urgent(self) -> None:
        if self.saved:
            model = self.random.choice(self.saved)
            self.site.backup("restore", "--yes", "--repo", model.name)
            if self.fate != "ahead" or model not in self.stored:
                self.open = [*self.open, model]

    def check_bucket(self) -> None:
        for model in self.stored:
            for tag in sorted(model.used_tags):
                expect(self.site.backend.tag(model.name, tag), model.tags[tag].sha256 if tag in model.tags else None, f"rule 3: {model.name}:{tag} in the bucket")
            for image, exists in model.images.items():
                expect({link.exists() for link in self.site.links(model.name, image)}, {exists}, f"rule 3: {image.sha256[:19]} in the bucket")

    def check_images(self, model: Repository) -> None:
        client, rule = self.site.client(model.name), "rule 1" if self.fate == "destroyed" else "rule 3"
        expect({tag: client.resolve(tag) for tag in client.tags()}, {tag: image.name for tag, image in model.tags.items()}, f"{rule}: tags of {model.name}")
        for image, exists in model.images.items():
            expect(client.can_pull(image) if exists else client.exists(f"manifests/{image.name}"), exists, f"{rule}: {image.sha256[:19]} can be pulled")
            if exists:
                expect(client.referrers(image), model.referrers(image), f"{rule}: referrers")

    def check_permissions(self, model: Repository) -> None:
        client = self.site.client(model.name)
        foreign = [next(iter(image.blobs)) for other in self.repositories if other != model for image in other.live() if image.blobs]
        expect([name for name in foreign if client.exists(f"blobs/{name}")], [], "rule 2: blobs of other repositories")
        requests = [("push", "POST", "blobs/uploads/", 202), *(("pull", "GET", f"manifests/{tag}", 200 if tag in model.tags else 404) for tag in TAGS)]
        for user in ["alice", "bob", *sorted(self.permissions.users)]:
            for permission, method, path, status in requests:
                answer = client.request(method, path, tls=self.site.no_certificate, headers=basic(user))
                expect(answer.status, status if self.permissions.allow(user, permission, model.name) else 403, f"rule 2: {permission} of {user} in {model.name}")

    def adopt_bucket(self) -> None:
        self.open = self.stored
        self.steps(8, {self.change: 1})
        eventually(self.check_bucket)
        self.site.restart(wipe=True)
        for model in self.stored:
            model.restore()
        self.open = self.repositories

    def disaster(self) -> None:
        """The bucket is lost too, or has missed the last changes before the backup, or has later ones."""
        site, lagging = self.site, None
        if self.fate == "lagging":
            eventually(self.check_bucket)
            site.backend.stop()
            lagging = shutil.copytree(site.backend.root, Path(site.folder, "lagging"))
            site.end_outage("team-probe")
            self.steps(6, {self.change: 1})
        expect(site.backup("create").get("depends_on", []), [], "rule 1: dependencies of the backup")
        self.saved = [model for model in self.repositories if model.live()]
        if self.fate == "ahead":
            self.open = self.stored
            self.steps(6, {self.change: 1})
            eventually(self.check_bucket)
            site.restart(wipe=True)
        else:
            site.lose_everything(lagging)
        self.open = []

    def execute(self) -> None:
        print(f"the bucket will be {self.fate}")
        if self.random.random() < 0.5:
            self.adopt_bucket()
        self.steps(16, {self.push: 2, self.change: 6, self.read: 0.5, self.grant: 3, self.revoke: 2, self.rot: 0.3, self.rehearse: 0.2})
        self.disaster()
        self.steps(self.random.randrange(8), {self.restore_urgent: 2, self.push: 1, self.change: 2, self.read: 2, self.grant: 2, self.revoke: 1})
        self.site.backup("restore", "--yes", *self.random.choice([[], ["--from-other"]]))
        self.site.backup("resume", "--yes")
        for check in (self.check_images, self.check_permissions):
            for model in self.repositories:
                check(model)
        for model in self.repositories[-1:] if self.fate == "ahead" else self.repositories:  # a bucket has only a tag's last value
            expect({tag: self.site.history(model.name, tag) for tag in model.history}, model.history, f"rule 1: history in {model.name}")
        eventually(self.check_bucket)
        self.site.backup("create")


def run_seed(kraken: str, seed: int) -> None:
    print(f"replay: KRAKEN_CONTENT_SEEDS={seed} python3 -m pytest --kraken {kraken} tests/process/content/test_recovery.py -m 'not long'")
    with GrantedSite(kraken, nodes=int(os.environ.get("KRAKEN_CONTENT_NODES", "1"))) as site:
        site.settings["backends"][1]["namespace"] = "^team-"
        site.configure()
        Run(seed, site.start()).execute()


@pytest.mark.parametrize("seed", seeds())
def test_a_recovery_agrees_with_the_model(kraken: str, seed: int) -> None:
    run_seed(kraken, seed)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.timeout(60 * FRESH_SEEDS)
def test_fresh_recoveries_agree_with_the_model(kraken: str) -> None:
    for _ in range(FRESH_SEEDS):
        run_seed(kraken, random.SystemRandom().randrange(1_000, 1_000_000_000))
