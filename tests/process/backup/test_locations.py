"""Verification, pruning, drills and the schedule, and what is refused."""

import json
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.process.backup.acceptance import Registry
from tests.process.backup.site import BackupSite, layer_of
from tests.process.content.images import make_image, make_index
from tests.support.harness import ACCEPT, ROOT, Cluster, answers, random_bytes, request, wait_for
from tests.support.harness.registry_server import docker_registry


def test_damage_is_refused_by_name_and_replaced_by_the_next_backup(kraken: str) -> None:
    with BackupSite(kraken, backends=[]) as site:
        app, good, bad = site.start().client("team-a/app"), make_image("good"), make_image("bad")
        assert "holds no backups" in site.refused(5, "ls")
        assert (app.push(good, "good"), app.push(make_index(bad), "bad")) == (201, 201)
        directory = site.location / "kraken-backup" / site.backup("create")["id"]
        blob, part, description = site.saved_blob(layer_of(bad)), next(directory.glob("repos-*")), directory / "set.json"
        assert b'"tag":"good"' in subprocess.check_output(["zstd", "-dc", part])
        for path, change, code, message in [
            (part, lambda data: data[:-1], 6, f"{part.name} differs from set.json; it holds team-a/app"),
            (blob, None, 6, f"blob {layer_of(bad)} is missing; this affects team-a/app:bad"),
            (blob, lambda data: data[1:], 6, f"blob {layer_of(bad)} is corrupt"),
            (description, None, 6, "is incomplete"),
            (description, lambda data: b"[" * 100_000, 6, "not valid JSON"),
            (description, lambda data: data.replace(b"repos-", b"other-"), 6, "was altered"),
            (description, lambda data: data.replace(b'"format": 1', b'"format": 2'), 1, "in format 2"),
        ]:
            original = path.read_bytes()
            path.unlink()
            if change:
                path.write_bytes(change(original))
            assert message in site.refused(code, "verify", directory.name) and message in site.refused(code, "restore", directory.name, "--yes")
            path.write_bytes(original)

        flipped = blob.read_bytes()[::-1]
        blob.write_bytes(flipped)
        assert site.backup("verify", "--sample", "0%")["hashed_blobs"] == 0
        assert "is corrupt" in site.refused(6, "verify") and site.states() == ["damaged"] and "backup" in site.problems()
        assert "is corrupt" in site.refused(6, "drill", str(site.location), "--work-dir", site.folder)
        assert [site.backup("create")["new_blobs"] for _ in range(2)] == [1, 0]
        site.backup("verify", directory.name)
        assert site.states() == ["complete"] * 3
        site.wait_until_solved("backup")

        blob.write_bytes(flipped)
        site.restart(wipe=True)
        assert "--skip-damaged" in site.refused(6, "restore", "--yes") and "unfinished" in site.refused(1, "resume", "--yes")
        assert "affected: team-a/app:bad" in site.refused(8, "restore", "--yes", "--skip-damaged")
        assert app.tags() == ["good"] and app.can_pull(good)


@pytest.mark.sanitized
def test_pruning_drills_and_cached_images(kraken: str) -> None:
    with BackupSite(kraken, backup={"keep_last": 1, "keep_days": 0}) as site, Cluster(kraken, nodes=1, shards=1) as unsecured:
        app, images, cached = site.start().client("team-a/app"), [make_image(str(i)) for i in range(3)], make_image("cached")
        Registry(kraken, site.nodes[0].host, site.pki).run("user", "add", "carol")
        site.upstream.blobs.update(cached.blobs)
        site.upstream.tags["v1"] = site.upstream.put(cached.body)
        assert site.client("upstream/app").resolve("v1") == cached.name and site.client("upstream/app").can_pull(cached)
        ids = []
        for image in images:
            assert app.push(image, "latest") == 201
            ids.append(site.backup("create")["id"])
            assert app.delete(image.name) == 202
        site.backup("verify", ids[0])
        assert site.backup("prune", "--yes", "--keep-days", "1")["deleted_backups"] == 0
        assert site.backup("prune", "--dry-run")["deleted_blobs"] == site.backup("prune", "--yes")["deleted_blobs"] == 3
        assert [site.saved_blob(layer_of(image)).exists() for image in [*images, cached]] == [True, False, True, False]

        assert site.backup("drill", "--config", site.nodes[0].config, "--work-dir", site.folder)["pulled_bytes"] > 70_000
        assert not list(Path(site.folder).glob("kraken-drill-*"))
        rows = [line.split() for line in site.command("backup", "list").splitlines()[1:]]
        assert [(row[0], row[-2] == "never", row[-1] == "never") for row in rows] == [(ids[2], True, False), (ids[0], False, True)]
        assert "would let anyone pull" in unsecured.start().run("backup", "restore", str(site.location), "--yes").stdout
        assert "belongs to cluster" in unsecured.run("backup", "prune", "--from", str(site.location), "--yes").stdout
        assert "registry's own storage" in site.refused(5, "create", "--to", site.backend.root)

        (site.location / "kraken-backup" / ids[0] / "blobs.ndjson.zst").unlink()
        assert "nothing was pruned" in site.refused(6, "prune", "--yes") and site.saved_blob(layer_of(images[0])).exists()

        site.backup("create", "--with-cached")
        site.upstream.refusals["/"] = 503
        site.restart(wipe=True)
        site.backup("restore", "--yes")
        assert site.client("upstream/app").resolve("v1") == cached.name and site.client("upstream/app").can_pull(cached)


@pytest.mark.full
def test_docker_registry_serves_the_newest_backup(kraken: str, tmp_path: Path) -> None:
    with BackupSite(kraken, backup={"registry_links": True}) as site:
        app, old, new, host = site.start().client("team-a/app"), make_image("old"), make_image("new"), f"{site.subnet.prefix}.211"
        assert (app.push(old, "moved"), app.put(old, "deleted")) == (201, 201)
        site.backup("create")
        assert (app.push(new, "moved"), app.delete("deleted")) == (201, 202)
        site.backup("create")
        config = tmp_path / "registry.yaml"
        config.write_text(json.dumps({"version": "0.1", "storage": {"filesystem": {"rootdirectory": str(site.location)}}, "http": {"addr": f"{host}:5000"}}))
        site.cleanup.callback(subprocess.Popen([docker_registry(str(tmp_path)), "serve", config]).kill)
        wait_for(lambda: answers(host, 5000, "/v2/"), 30, "docker-registry listens")
        tags, manifest, layer = (request("GET", host, 5000, f"/v2/team-a/app/{path}", headers={"Accept": ACCEPT}) for path in ("tags/list", "manifests/moved", f"blobs/{layer_of(new)}"))
        assert (tags.json()["tags"], manifest.body, layer.body) == (["moved"], new.body, new.blobs[layer_of(new)])


@pytest.mark.long
@pytest.mark.usefixtures("moto")
def test_a_multipart_blob_and_many_tags_return_from_s3(kraken: str, tmp_path: Path) -> None:
    ready = tmp_path / "ready"
    server = [sys.executable, ROOT / "tests/unit/storage/backend/s3_server.py", ready]
    with subprocess.Popen(server, stdin=subprocess.PIPE), BackupSite(kraken, backends=[]) as site:
        wait_for(ready.exists, 120, "the S3 server is ready")
        s3 = dict(zip(["endpoint", "bucket", "aws_access_key_id", "aws_secret_access_key"], ready.read_text().split(), strict=True))
        s3 |= {"region": "eu-central-1", "disable_ssl": True, "root_directory": "interrupted", "upload_part_size": "8MB"}
        site.configure(backup={"to": {"backend": {"s3": s3}}})
        app, large, small = site.start().client("team-a/app"), make_image("large", layer=random_bytes(40_000_001, "large")), make_image("small")
        assert (app.push(large, "large"), app.push(small)) == (201, 201)
        with ThreadPoolExecutor(8) as pool:
            assert set(pool.map(lambda i: app.put(small, f"t{i}"), range(3000))) == {201}
        site.backup("create")
        site.restart(wipe=True)
        assert site.backup("restore", "--yes")["tags"] == 3001
        assert app.can_pull(large) and app.resolve("t2999") == small.name
        site.backup("resume", "--yes")
        assert app.delete(large.name) == 202
        site.backup("create")
        assert site.backup("prune", "--yes", "--keep-last", "1", "--keep-days", "0")["deleted_blobs"] == 3
        site.backup("verify")


@pytest.mark.full
@pytest.mark.slow
def test_the_schedule_outlives_the_leader(kraken: str) -> None:
    with BackupSite(kraken, nodes=3, backup={"schedule": "* * * * *"}) as site:
        assert site.start().client("team-a/app").push(make_image("app"), "v1") == 201
        leader = site.nodes[int(wait_for(lambda: site.leaders().get(0), 30, "the system shard has a leader")[-1])]
        leader.kill()
        node = next(node for node in site.nodes if node.alive())
        wait_for(lambda: node.metric("kraken_backup_last_verified_timestamp_seconds"), 120, "a scheduled backup is verified", interval=1)
        assert node.metric("kraken_backup_last_success_timestamp_seconds") > 0 and node.status()["backup"]["recent"][0]["tags"] == 1
        assert re.search(r"^Backup: .*verified", site.run("status", "--host", node.host).stdout, re.MULTILINE)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ("backup: {schedule: '0 2 * * *'}", "requires backup.to"),
        ("backup: {to: /b, schedule: daily}", "five cron fields"),
        ("backup: {to: /var/lib/kraken/blobs/b}", "inside the node's data directory"),
        ("backup: {to: 's3://bucket'}", "not an absolute path"),
        ("backup: {to: {backend: {s3: {}}}}", "requires `bucket`"),
        ("backup: {to: {backend: {s3: {bucket: b, root_directory: /r/}}}}\nbackends: [{namespace: .*, name: x, backend: {s3: {bucket: b, root_directory: r}}}]", "also a storage backend"),
    ],
)
def test_invalid_settings_are_refused(kraken: str, tmp_path: Path, settings: str, message: str) -> None:
    (tmp_path / "node.yaml").write_text(settings)
    result = subprocess.run([kraken, "config", "check", "--config", tmp_path / "node.yaml"], capture_output=True, text=True, check=False)
    assert result.returncode == 3 and message in result.stderr, result
