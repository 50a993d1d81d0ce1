"""Kills, full and hung locations, and changes during a backup."""

import json
import os
import re
import subprocess

import pytest

from tests.process.backup.site import BackupSite, layer_of
from tests.process.content.images import make_image, make_index
from tests.support.harness import random_bytes, wait_for
from tests.support.harness.disks import small_disk
from tests.support.harness.object_store import Step, blob_key

QUICK_GC = {"hold": "1s", "grace": "1s"}


def test_a_node_is_killed_at_each_step(kraken: str) -> None:
    with BackupSite(kraken, backends=[]) as site:
        bucket = site.use_bucket()
        app, image, doomed = site.start().client("team-a/app"), make_image("app"), make_image("doomed")
        assert (app.push(image, "v1"), app.push(doomed)) == (201, 201)

        def kill_at(method: str, key: str, step: Step, *command: str) -> None:
            held = bucket.hold(method, key, step)
            with site.begin(*command) as client:
                held.wait()
                site.restart()
                assert client.wait() == 4
            held.release()

        for key, step in [("marker.json", Step.DONE), (blob_key(layer_of(image)), Step.HALF), ("repos-", Step.DONE)]:
            kill_at("PUT", key, step, "create")
            assert "no complete backup" in site.refused(5, "restore", "--yes")
        assert site.backup("prune", "--yes")["deleted_blobs"] == 0
        kill_at("PUT", "set.json", Step.DONE, "create")
        assert [(one["state"], one["new_blobs"]) for one in site.backup("ls")["backups"]] == [("complete", 0), ("incomplete", None), ("incomplete", None)]

        assert app.delete(doomed.name) == 202
        site.backup("create")
        prune = ["prune", "--yes", "--keep-last", "1", "--keep-days", "0"]
        for key in ("set.json", "/data"):
            kill_at("DELETE", key, Step.DONE, *prune)
            site.backup("verify")
        site.backup(*prune)
        assert site.states() == ["complete"] and sum(key.endswith("/data") for key in bucket.objects) == 3

        site.restart(wipe=True)
        kill_at("GET", blob_key(layer_of(image)), Step.BEGIN, "restore", "--yes")
        assert app.tags() == [] and "unfinished" in site.refused(1, "create")
        assert [site.backup("restore", "--yes")["tags"] for _ in range(2)] == [1, 0]
        assert app.resolve("v1") == image.name and app.can_pull(image)


def test_images_are_pushed_and_collected_during_a_backup(kraken: str) -> None:
    with BackupSite(kraken, gc=QUICK_GC) as site:
        bucket = site.use_bucket()
        app, old, new = site.start().client("team-a/app"), make_image("old", layer=b"old"), make_image("new")
        assert app.push(old, "latest") == 201
        held = bucket.hold("HEAD", blob_key(layer_of(old)), Step.BEGIN)
        with site.begin("create") as client:
            held.wait()
            assert (app.push(new, "latest"), app.delete(old.name)) == (201, 202)
            wait_for(lambda: site.nodes[0].metric("kraken_gc_deleted_total") == 3, 25, "the old image is collected", interval=0.2)
            held.release()
            assert client.wait() == 0, client.communicate()
        site.configure(backends=[])
        site.restart(wipe=True)
        site.backup("restore", "--yes")
        assert (app.resolve("latest"), app.resolve(old.name)) == (new.name, 404) and app.can_pull(new)


def test_a_full_location_says_how_much_it_needs(kraken: str) -> None:
    with BackupSite(kraken) as site, small_disk(str(site.location), "1m"):
        app = site.start().client("team-a/app")
        assert app.push(make_image("small"), "small") == 201
        site.backup("create")
        for tag in ("a", "b"):
            assert app.push(make_image(tag, layer=random_bytes(1_500_000, tag)), tag) == 201
        needed = re.search(r"needs (\d+) more bytes", site.refused(1, "create"))
        assert needed and 3_000_000 < int(needed[1]) < 3_010_000
        site.backup("verify")
        assert site.states() == ["incomplete", "complete"] and "backup" in site.problems()
        subprocess.run(["mount", "-o", "remount,size=4m", site.location], check=True)
        assert site.backup("create")["tags"] == 3


@pytest.mark.full
@pytest.mark.slow
def test_the_schedule_prunes_a_full_location(kraken: str) -> None:
    with BackupSite(kraken, backup={"keep_last": 1, "keep_days": 0}) as site, small_disk(str(site.location), "1m"):
        app, images = site.start().client("team-a/app"), [make_image(tag, layer=random_bytes(400_000, tag)) for tag in "abc"]
        for image in images[:2]:
            assert app.push(image, "v1") == 201
            site.backup("create")
            assert app.delete(image.name) == 202
        assert app.push(images[2], "v1") == 201
        site.configure(backup=site.settings["backup"] | {"schedule": "* * * * *"})
        site.restart()
        wait_for(site.saved_blob(layer_of(images[2])).exists, 120, "the new layer is saved", interval=0.5)
        site.wait_until_solved("backup")


def test_a_lost_layer_keeps_no_other_image_out(kraken: str) -> None:
    with BackupSite(kraken, backends=[]) as site:
        app, old, lost, new = site.start().client("team-a/app"), make_image("old"), make_image("lost"), make_image("new")
        assert app.push(old, "old") == 201
        site.backup("create")
        succeeded = site.nodes[0].status()["backup"]["last_success_at"]
        assert (app.push(make_index(lost), "lost"), app.push(new, "new")) == (201, 201)
        os.remove(site.nodes[0].blob_file(layer_of(lost)))
        for _ in range(2):
            assert "affected: team-a/app:lost" in site.refused(1, "create")
        site.backup("prune", "--yes", "--keep-last", "1", "--keep-days", "0")
        assert site.states() == ["partial", "complete"] and "backup" in site.problems()
        assert site.nodes[0].status()["backup"]["last_success_at"] == succeeded
        assert layer_of(lost) in site.refused(6, "verify")

        site.restart(wipe=True)
        assert "--skip-damaged" in site.refused(6, "restore", "--yes")
        assert "affected: team-a/app:lost" in site.refused(8, "restore", "--yes", "--skip-damaged")
        assert app.tags() == ["new", "old"] and app.can_pull(new) and app.can_pull(old)


def test_an_unmounted_share_is_a_problem_until_it_is_back(kraken: str) -> None:
    with BackupSite(kraken) as site:

        def is_reported_after_create(*options: str) -> bool:
            site.backup("create", *options)
            return "backup" in site.problems()

        assert site.start().client("team-a/app").push(make_image("app"), "v1") == 201
        assert not is_reported_after_create()
        share = site.location.rename(f"{site.folder}/share")
        assert is_reported_after_create() and is_reported_after_create()
        site.location.rename(f"{site.folder}/hidden")
        share.rename(site.location)
        assert not is_reported_after_create() and not is_reported_after_create()

        site.location.rename(f"{site.folder}/retired")
        assert is_reported_after_create() and not is_reported_after_create("--take-over")
        site.configure(backup={"to": f"{site.folder}/moved"})
        site.restart()
        assert not is_reported_after_create()


def hang(site: BackupSite) -> subprocess.Popen[str]:
    """Starts a backup on the first node that blocks in open(2), as on a dead NFS server."""
    marker = site.location / "kraken-backup/marker.json"
    marker.parent.mkdir(parents=True, exist_ok=True)
    if not marker.exists():
        os.mkfifo(marker)
    client = site.begin("create")
    wait_for(lambda: site.nodes[0].status()["backup"]["running"], 30, "the backup runs", interval=0.1)
    return client


def test_a_hung_location_holds_neither_the_lease_nor_the_node(kraken: str) -> None:
    with BackupSite(kraken, backup={"timeout": "1h"}) as site:
        node = site.start().nodes[0]
        with hang(site) as client:
            site.backup("cancel")
            assert "was cancelled" in client.communicate()[0]
        with hang(site) as client:
            client.kill()
        site.command("job", "cancel", json.loads(site.command("job", "ls", "-o", "json"))["jobs"][0]["id"])
        wait_for(lambda: not node.status()["backup"]["running"], 30, "the backup ends with its job", interval=0.2)
        with hang(site) as client:
            assert node.stop() == 0 and "is stopping" in client.communicate()[0]

        site.configure(backup={"to": str(site.location), "timeout": "1s"})
        site.restart()
        assert "did not respond within 1s" in site.refused(4, "create") and not node.status()["backup"]["running"]

        held = site.use_bucket().hold("PUT", "set.json", Step.BEGIN)
        site.restart()
        with site.begin("create"):
            held.wait()
            assert node.stop() == 0


@pytest.mark.full
@pytest.mark.slow
def test_a_dead_nodes_lease_expires(kraken: str) -> None:
    with BackupSite(kraken, nodes=3, backup={"timeout": "1h"}) as site, hang(site.start()) as client:
        create = ["create", "--to", f"{site.folder}/other", "--host", site.nodes[1].host]
        refusal = site.run("backup", *create).stdout
        site.nodes[0].kill()
        client.kill()
        assert "origin0 is running `create`" in refusal
        site.backup(*create)
