"""Restores of a whole cluster, and of single repositories into a live one."""

import shutil
from pathlib import Path

import pytest

from tests.process.backup import acceptance
from tests.process.backup.site import BackupSite, layer_of
from tests.process.content.images import Client, make_image
from tests.process.content.sites import Site
from tests.support.harness import wait_for
from tests.support.harness.access import basic


def test_a_wiped_cluster_gives_the_same_answers(kraken: str) -> None:
    # With four nodes, each lacks some shards and blobs.
    with Site(kraken) as remote, BackupSite(kraken, nodes=4, agents=1, retention=acceptance.RETENTION, remotes={"remote": remote.as_remote()}) as site:
        site.configure(raft={"shards": 8}, metainfogen={"piece_lengths": {0: "64KB"}})
        remote.start()
        site.start()
        registry, app, copy = acceptance.Registry(kraken, site.nodes[0].host, site.pki), site.client("team-c/app"), remote.client("team-c/app")
        registry.fill()
        before = registry.answers()
        revision = int(app.request("GET", "manifests/v1").headers["Kraken-Tag-Revision"])
        wait_for(lambda: copy.resolve("moved") == acceptance.APP.name and not site.has_layer(acceptance.APP), 60, "the image is replicated and evicted")
        first = site.backup("create")
        assert not site.has_layer(acceptance.APP)
        assert (first["new_blobs"], site.backup("create", "--host", site.nodes[3].host)["new_blobs"]) == (first["blobs"], 0)
        assert {path.stat().st_mode & 0o077 for path in site.location.rglob("*")} == {0}
        newer = make_image("newer")
        assert copy.push(newer, "moved") == 201

        for node in site.nodes:
            node.kill()
        for entry in Path(site.backend.root).iterdir():
            shutil.rmtree(entry)
        site.configure(raft={"shards": 2}, metainfogen={"piece_lengths": {0: "4MB"}})
        site.restart(wipe=True)
        events = len(site.webhook.told())
        assert "belongs to cluster" in site.refused(1, "create")
        assert "pass `--yes`" in site.refused(1, "restore") and app.tags() == []
        assert "user: carol" in site.command("backup", "restore", "--yes")

        assert registry.answers() == before
        assert int(app.request("GET", "manifests/v1").headers["Kraken-Tag-Revision"]) > revision + 10**9
        wait_for(lambda: Client(site.agents[0], "team-c/app").can_pull(acceptance.APP), 30, "the untouched agent pulls")
        assert "paused" in site.run("retention", "run", "--yes").stdout
        assert site.backend.tag("team-c/app", "v1") is None and "restore_paused" in site.problems()

        assert f"team-c/app:moved is {newer.name} in remote" in site.command("backup", "resume", "--yes")
        wait_for(lambda: site.backend.tag("team-c/app", "v1") and "replicate" not in site.command("task", "ls"), 60, "write-back and replication resume", interval=0.5)
        assert copy.resolve("moved") == newer.name and len(site.webhook.told()) == events
        site.wait_until_solved("restore_paused")
        again = site.backup("create")
        assert (again["new_blobs"], again["blobs"], again["tags"]) == (0, first["blobs"], first["tags"])


@pytest.mark.sanitized
def test_a_buckets_newer_tags_survive_and_pending_deletes_reach_it(kraken: str) -> None:
    with BackupSite(kraken) as site:
        app, old, new = site.start().client("team-a/app"), make_image("old", layer=b"old"), make_image("new")
        for tag in ("moved", "deleted", "back"):
            site.push_durably("team-a/app", old, tag)
        assert (app.delete("deleted"), app.delete("back")) == (202, 202)
        site.backup("create")
        for tag in ("moved", "back"):
            site.push_durably("team-a/app", new, tag)
        site.restart(wipe=True)
        undeleted = Path(site.backend.root, "docker/registry/v2/repositories/team-a/app/_manifests/tags/deleted/current/link")
        undeleted.parent.mkdir(parents=True, exist_ok=True)
        undeleted.write_text(old.name)

        site.backup("restore", "--yes")
        site.restart()
        assert app.push(new, "during-pause") == 201
        assert site.backup("resume", "--dry-run")["different"] == 2
        assert [app.resolve(tag) for tag in ("moved", "deleted", "back")] == [old.name, 404, 404]
        assert site.backend.tag("team-a/app", "during-pause") is None
        site.backup("resume", "--yes")
        assert [app.resolve(tag) for tag in ("moved", "deleted", "back")] == [new.name, 404, new.name]
        wait_for(lambda: not undeleted.exists() and site.backend.tag("team-a/app", "during-pause"), 30, "the paused work is done")
        assert site.backend.tag("team-a/app", "moved") == new.name


def test_repositories_return_to_a_live_cluster(kraken: str) -> None:
    with Site(kraken) as remote, BackupSite(kraken, remotes={"remote": remote.as_remote()}) as site:
        remote.start()
        app, other, copy = site.start().client("ci/app"), site.client("ci/app2"), remote.client("ci/app")
        old, lost, new = make_image("old"), make_image("lost", "sha512"), make_image("new")
        for client, image, tag in [(app, lost, "pr-1"), (app, old, "pr-2"), (app, old, "v1"), (other, old, "v1")]:
            assert client.push(image, tag) == 201
        acceptance.Registry(kraken, site.nodes[0].host, site.pki).run("user", "add", "carol")
        first = site.backup("create")
        wait_for(lambda: copy.resolve("pr-1") == lost.name, 30, "the tag is replicated")
        assert (app.delete(lost.name), other.delete("v1"), app.push(new, "v1"), app.put(new, "pr-3")) == (202, 202, 201, 201)
        site.command("user", "remove", "carol")
        wait_for(lambda: copy.resolve("pr-1") == 404, 30, "the delete is replicated")
        wait_for(lambda: site.backup("create")["finished_at"] > first["finished_at"], 30, "there is a later backup", interval=0.5)
        restore = ["backup", "restore", f"{site.location}/kraken-backup/{first['id']}", "--yes", "--repo", "ci/app"]
        assert site.backup("restore", "--at", first["finished_at"], "--dry-run")["id"] != site.backup("restore", "--dry-run")["id"]

        output = site.command(*restore)
        assert f"ci/app:v1 now points to {new.name}" in output and "retention will delete: ci/app:pr-1" in output
        assert (app.resolve("pr-1"), app.resolve("v1"), other.resolve("v1")) == (lost.name, new.name, 404) and app.can_pull(lost)
        wait_for(lambda: copy.resolve("pr-1") == lost.name and site.backend.tag("ci/app", "pr-1"), 60, "the restored tag spreads")
        assert "carol" not in site.command("user", "list")
        site.command(*restore, "--overwrite", "--rights")
        assert app.resolve("v1") == old.name and "carol" in site.command("user", "list")

        protected = site.client("prod/ci/app")
        assert protected.push(new, "v1") == 201
        assert "prod/ci/app:v1 is protected" in site.command(*restore, "--as", "prod", "--overwrite")
        assert protected.resolve("v1") == new.name and protected.can_pull(lost)
        assert site.client("team-b/app").request("GET", f"blobs/{layer_of(old)}", tls=site.no_certificate, headers=basic("bob")).status == 404

        assert "no repository" in site.refused(5, "restore", "--repo", "typo", "--yes")
        for arguments in (["--repo", "("], ["--as", "UPPER"], ["--at", "yesterday"], ["--full"], ["relative/path"]):
            site.refused(2, "restore", "--yes", *arguments)
        foreign = remote.run("backup", "restore", str(site.location), "--yes")
        assert foreign.returncode == 2 and "--from-other" in foreign.stdout
        remote.command("backup", "restore", str(site.location), "--yes", "--from-other", "--as", "imported")
        assert remote.client("imported/ci/app").can_pull(new)
