"""Backups of images that came with a bucket, and restores beside a bucket that differs."""

import shutil
from pathlib import Path

import pytest

from tests.process.backup.site import BackupSite, layer_of
from tests.process.content.images import make_image, make_index
from tests.support.harness import wait_for
from tests.support.harness.object_store import blob_key
from tests.support.harness.released import released_binary


def test_a_backup_says_what_it_lacks_of_an_adopted_bucket(kraken: str) -> None:
    with BackupSite(kraken) as site:
        app, child, lost = site.start().client("team-a/app"), make_image("child"), make_image("lost")
        site.push_durably("team-a/app", make_index(child), "index")
        site.push_durably("team-a/app", lost, "lost")
        site.backend.stop()
        site.restart(wipe=True)
        assert "is incomplete" in site.refused(1, "create") and site.states() == ["partial"]

        # As Uber Kraken leaves it: without links, and with a tag for a plain blob.
        directory = Path(site.backend.root, "docker/registry/v2/repositories/team-a/app")
        for links in (directory / "_layers", directory / "_manifests/revisions", Path(site.backend.root, "_kraken")):
            shutil.rmtree(links)
        (directory / "_manifests/tags/file/current").mkdir(parents=True)
        (directory / "_manifests/tags/file/current/link").write_text(next(iter(child.blobs)))
        site.end_outage()
        assert site.history("team-a/app", "lost") == [lost.name]
        for command in (["create", "--without-backends"], ["ls"], ["verify"], ["drill", str(site.location), "--work-dir", site.folder]):
            assert "depends on backend" in site.command("backup", *command)

        layer = Path(site.backend.root, blob_key(layer_of(lost)))
        layer.unlink()
        assert "affected: team-a/app:lost" in site.refused(1, "create")
        layer.write_bytes(lost.blobs[layer_of(lost)])
        assert site.backup("create")["depends_on"] == [] and not site.has_layer(child)
        site.lose_everything()
        site.backup("restore", "--yes")
        assert app.tags() == ["file", "index", "lost"] and app.can_pull(make_index(child)) and app.can_pull(lost)


@pytest.mark.parametrize("has_versions", [True, False])
def test_a_lagging_bucket_undoes_nothing(kraken: str, has_versions: bool) -> None:
    with BackupSite(kraken) as site:
        app, old, new = site.start().client("team-a/app"), make_image("old", layer=b"old"), make_image("new", layer=b"new")
        for image, tag in [(old, "moved"), (old, "deleted"), (new, "reverted"), (old, "reverted")]:
            site.push_durably("team-a/app", image, tag)
        site.backend.stop()
        assert [*(app.put(new, tag) for tag in ("moved", "deleted", "reverted")), app.delete("deleted")] == [201, 201, 201, 202]
        assert len(site.backup("create")["depends_on"]) == 1
        site.restart(wipe=True)
        if not has_versions:
            shutil.rmtree(Path(site.backend.root, "_kraken"))
        site.end_outage()
        assert app.resolve("moved") == app.resolve("deleted") == old.name
        site.backup("restore", "--yes")
        site.backup("resume", "--yes")
        assert [app.resolve(tag) for tag in ("moved", "deleted", "reverted")] == [new.name, 404, new.name]
        wait_for(lambda: [site.backend.tag("team-a/app", tag) for tag in ("moved", "deleted")] == [new.name, None], 30, "the bucket catches up")


@pytest.mark.long
@pytest.mark.parametrize("layout", [{}, {"name_path": "identity"}])
def test_an_s3_bucket_of_several_pages_is_saved_for_both_releases(kraken: str, layout: dict[str, str]) -> None:
    with BackupSite(kraken) as site:
        bucket, image = site.use_bucket(), make_image("app")
        s3 = site.settings["backup"]["to"]["backend"]["s3"] | layout
        site.configure(backup={"to": str(site.location)}, backends=[{"namespace": ".*", "durable": True, "backend": {"s3": s3}}])
        assert site.start().client("team-a/app").push(image, "first") == 201
        key = wait_for(lambda: next((key for key in list(bucket.objects) if key.endswith((":first", "first/current/link"))), None), 30, "the tag is in the bucket")
        site.restart(wipe=True)
        for name in [*(key.replace("first", f"t{i}") for i in range(1100)), *(key.replace("app", f"app{i}") for i in range(120))]:
            bucket.objects[name] = bucket.objects[key]
        assert site.client("team-a/app").push(make_image("later"), "t0") == 201
        created = site.backup("create")
        assert (created["tags"], created["repositories"], created["blobs"], created["depends_on"]) == (1221, 121, 6, [])
        site.configure(backends=[])
        for binary in (kraken, released_binary(site.folder)):
            site.kraken = binary
            site.restart(wipe=True)
            assert site.backup("restore", "--yes")["tags"] == 1221 and site.client("team-a/app119").can_pull(image)
