"""Who may do what after a restore: a cluster on spare hosts, users, and strangers during a drill."""

import contextlib
import http.client
import re
import ssl
import subprocess
from pathlib import Path

import pytest

from tests.process.backup.site import BackupSite, GrantedSite, files_in, layer_of
from tests.process.content.images import make_image
from tests.process.content.sites import Site
from tests.support.harness import digest_of, request, wait_for
from tests.support.harness.access import basic
from tests.support.harness.object_store import Step
from tests.support.harness.released import RELEASES, unpack


def test_a_rehearsal_changes_nothing_until_it_takes_over(kraken: str) -> None:
    with Site(kraken) as remote, BackupSite(kraken, remotes={"remote": remote.as_remote()}) as live, BackupSite(kraken, **live.settings) as spare:
        copy, image = remote.start().client("team-a/app"), make_image("app")
        live.start().push_durably("team-a/app", image, "v1")
        wait_for(lambda: not live.has_layer(image) and copy.tags() and live.webhook.told(), 30, "the image is evicted, replicated and announced")
        live.backup("create")
        live.nodes[0].stop()
        before = files_in(live.location, live.backend.root), live.webhook.told()

        app = spare.start().client("team-a/app")
        assert spare.backup("restore", "--yes", "--repo", "team-a/app")["rehearsal"]
        assert (app.push(make_image("test"), "test"), app.delete("v1")) == (201, 202)
        spare.backup("restore", "--yes")
        spare.backup("verify")
        assert "--take-over" in spare.refused(1, "resume", "--yes") and "--take-over" in spare.refused(1, "create")
        wait_for(lambda: not spare.has_layer(image), 30, "the spare evicts what the bucket has")
        assert (files_in(live.location, live.backend.root), live.webhook.told()) == before and copy.tags() == ["v1"]

        spare.backup("resume", "--yes", "--take-over")
        assert app.put(image, "later") == 201
        wait_for(lambda: live.backend.tag("team-a/app", "test") and copy.tags() == ["later", "test"] and len(live.webhook.told()) == 4, 60, "the changes are sent")
        live.restart()
        assert "belongs to cluster" in live.refused(1, "create")
        spare.backup("create")


def test_the_same_addresses_do_not_outweigh_a_later_backup(kraken: str) -> None:
    with BackupSite(kraken) as site:
        site.start().backup("create")
        later = site.location / "kraken-backup" / site.backup("create")["id"]
        hidden = later.rename(Path(site.folder, "hidden"))
        site.restart(wipe=True)
        assert not site.backup("restore", "--yes")["rehearsal"]
        hidden.rename(later)
        assert "rehearsal" in site.refused(1, "resume", "--yes") and "restore_paused" in site.problems()


def test_nobody_keeps_permissions_that_nobody_gave(kraken: str) -> None:
    with GrantedSite(kraken, backends=[]) as site:
        app = site.start().client("team-a/app")

        def pushers() -> list[str]:
            return [user for user in ("alice", "bob", "replicator") if app.request("POST", "blobs/uploads/", tls=site.no_certificate, headers=basic(user)).status == 202]

        assert app.push(make_image("app"), "v1") == 201
        site.command("grant", "user:bob", "push", "team-a/**")
        older = site.backup("create")["id"]
        for command in ("grant user:alice push team-a/**", "revoke group:agents all **", "revoke user:bob all team-a/**"):
            site.command(*command.split())
        newer = site.backup("create")["id"]

        site.restart(wipe=True)
        site.backup("restore", older, "--yes", "--repo", "team-a/app")
        site.backup("restore", "--yes")
        assert pushers() == ["alice"] and "group:agents" not in site.command("grant")

        for grant, expected in [("pull", ["alice"]), ("push", ["alice", "bob", "replicator"])]:
            site.restart(wipe=True)
            site.command("grant", "group:users", grant, "**")
            site.backup("restore", "--yes")
            assert pushers() == expected and "group:agents" not in site.command("grant")

        (site.location / "kraken-backup" / newer / "settings.ndjson.zst").unlink()
        site.restart(wipe=True)
        site.refused(8, "restore", "--yes", "--skip-damaged")
        assert pushers() == [] and app.tags() == ["v1"]


@pytest.mark.needs("ss")
def test_a_drill_serves_nobody_else(kraken: str) -> None:
    with BackupSite(kraken) as site:
        bucket, image = site.use_bucket(), make_image("app")
        assert site.start().client("team-a/app").push(image, "v1") == 201
        site.command("grant", "anyone", "pull", "**")
        site.backup("create")
        stranger = ssl.create_default_context()
        stranger.check_hostname, stranger.verify_mode = False, ssl.CERT_NONE
        held, statuses = bucket.hold("PUT", ".drilled.", Step.BEGIN), set()
        with subprocess.Popen([kraken, "backup", "drill", "-c", site.nodes[0].config, "--work-dir", site.folder]) as drill:
            held.wait()
            for port in re.findall(rf"127.0.0.1:(\d+) .*pid={drill.pid},", subprocess.check_output(["ss", "-Hltnp"], text=True)):
                for tls in (None, stranger):
                    with contextlib.suppress(OSError, http.client.HTTPException):  # the Raft and peer ports
                        statuses.add(request("GET", "127.0.0.1", int(port), f"/v2/team-a/app/blobs/{layer_of(image)}", tls=tls, timeout=1).status)
            held.release()
        assert drill.returncode == 0 and 401 in statuses and 200 not in statuses


@pytest.mark.full
@pytest.mark.parametrize("release", [release for release, version in RELEASES.items() if version >= 3])
def test_the_backup_of_each_release_restores(kraken: str, tmp_path: Path, release: str) -> None:
    kept = unpack(str(tmp_path), release)
    saved = kept["version3"]["backup"]["blobs"]
    with BackupSite(kraken, backends=[], backup={"to": str(tmp_path / "backups")}) as site:
        node = site.start().nodes[0]
        assert ("has no list of backends" in site.command("backup", "verify")) == (release == "aaa4420")
        restored = site.backup("restore", "--yes", "--take-over")
        site.backup("resume", "--yes")
        served = {name: digest_of(node.pull_manifest(*name.split(":")).body) for name, tag in kept["tags"].items() if tag["digest"] in saved}
        assert served and served == {name: kept["tags"][name]["digest"] for name in served}
        for digest in kept["blobs"].keys() & saved:
            assert digest_of(node.pull_blob(kept["blobs"][digest]["repository"], digest)) == digest
        again = site.backup("create", "--with-cached")
        assert (again["new_blobs"], again["tags"]) == (0, restored["tags"])
