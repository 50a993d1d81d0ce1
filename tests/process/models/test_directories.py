"""`kraken push DIR` and `kraken pull --to DIR`."""

import json
import os
import subprocess
import tarfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from tests.deploy import conda
from tests.process.models.site import Site, output_of, read_tree, write_tree
from tests.support.harness import OCI_MANIFEST, Cluster, random_bytes, wait_for
from tests.support.harness.access import PASSWORD
from tests.support.harness.disks import small_disk
from tests.support.harness.hub import CLIENTS
from tests.support.harness.link import Link

MB = 1 << 20
FILES = {"model.safetensors": random_bytes(3 * MB, 1), "config.json": b"{}", "a/b/run.sh": b"exit 0", "a/copy.sh": b"exit 0", "empty": b""}


def refused(site: Site, *arguments: str) -> str:
    result = site.run(*arguments)
    assert result.returncode != 0, result
    return result.stdout


def start_plain(site: Site, *arguments: str) -> subprocess.Popen[str]:
    return subprocess.Popen([site.kraken, *arguments], env={}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


@pytest.mark.sanitized
def test_a_directory_comes_back_as_it_was(site: Site, tmp_path: Path) -> None:
    source, out = write_tree(tmp_path / "in", FILES | {".git/config": b"private"}), tmp_path / "out"
    os.chmod(f"{source}/a/b/run.sh", 0o755)
    os.symlink("config.json", f"{source}/link.json")
    digest = site.must("push", source, "/team-a/files:v1").split()[-1]
    again = site.must("push", source, "/team-a/files:v2")
    assert again.split()[-1] == digest and " pushed" not in again

    pull = ("pull", f"{site.agents[0].host}/team-a/files:v1", "--to", str(out))
    site.must(*pull, "--include", "*.sh", "--include", "empty")
    assert {name: os.access(out / name, os.X_OK) for name in read_tree(out)} == {"a/b/run.sh": True, "a/copy.sh": False, "empty": False}
    (out / "a/copy.sh").write_bytes(b"exit 1")
    assert "a/copy.sh" in refused(site, *pull) and not (out / "config.json").exists()
    assert site.must(*pull, "--overwrite").count("already exists") == 2
    assert read_tree(out) == FILES | {"link.json": b"{}"} and not (out / ".kraken-partial").exists()
    assert "matches --include" in refused(site, *pull, "--include", "*.onnx")


def test_hub_clients_and_oras_read_a_pushed_model(site: Site, tmp_path: Path) -> None:
    source = write_tree(tmp_path / "in", FILES | {"notes.tmp": b"x"})
    digest = site.must("push", source, "/team-a/acme/ranker:main", "--include", "*[!p]").split()[-1]
    assert site.nodes[0].pull_manifest("team-a/acme/ranker", "main").json()["artifactType"] == "application/vnd.cncf.model.manifest.v1+json"
    for version in CLIENTS:
        snapshot = site.snapshot("'acme/ranker'", prefix="team-a", version=version)
        assert snapshot.name == digest[7:47] and read_tree(snapshot) == FILES
    oras = [conda.install("oras=1") / "oras", "pull", "--plain-http", "-o", tmp_path / "out", f"{site.agents[1].host}:16000/team-a/acme/ranker:main"]
    subprocess.run(oras, env={"HOME": str(tmp_path)}, check=True, timeout=120)
    assert read_tree(tmp_path / "out") == FILES


def test_a_saved_login_has_its_users_permissions(site: Site, tmp_path: Path) -> None:
    def cli(*arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([site.kraken, *arguments], env={"HOME": str(tmp_path), "KRAKEN_CA": site.ca}, input=PASSWORD, capture_output=True, text=True, check=False)

    source, host = write_tree(tmp_path / "in", {"a": b"login"}), site.nodes[0].host
    assert "kraken login" in cli("push", source, f"{host}/team-a/login").stderr
    assert cli("login", "alice", "--host", host).returncode == 0
    assert cli("push", source, f"{host}/team-a/login").returncode == 0
    assert "does not have push permission" in cli("push", source, f"{host}/team-b/login").stderr


def test_interrupted_transfers_continue(site: Site, tmp_path: Path) -> None:
    files, node, agent = {"large": random_bytes(24 * MB, 2)}, site.nodes[0], site.agents[0]
    with closing(Link(node.host, (node.host, 15000))) as link, ThreadPoolExecutor() as pool:
        link.cut_after = 20 * MB
        push = pool.submit(site.must, "push", write_tree(tmp_path / "in", files), f"{link.address}/team-a/large")
        wait_for(lambda: link.is_cut, 60, "the push is interrupted")
        link.mend()
        push.result()
        assert link.bytes < 40 * MB

    for is_corrupt in (False, True):
        out = tmp_path / f"out-{is_corrupt}"
        with closing(Link(agent.host, (agent.host, 16000))) as link:
            link.cut_after = 20 * MB
            pull = ("pull", f"{link.address}/team-a/large", "--to", str(out))
            with start_plain(site, *pull) as first:
                wait_for(lambda out=out: link.is_cut and any(path.stat().st_size > 10 * MB for path in out.glob(".*/*")), 60, "the pull is interrupted")
                first.kill()
            assert not (out / "large").exists()
            if is_corrupt:
                next(out.glob(".*/*")).write_bytes(b"wrong")
            link.mend()
            output_of(start_plain(site, *pull))
            assert read_tree(out) == files and (is_corrupt or link.bytes < 35 * MB)


def test_paths_that_leave_the_directory_are_refused(site: Site, tmp_path: Path) -> None:
    source, node, out = write_tree(tmp_path / "in", {"a/file": b"x"}), site.nodes[0], tmp_path / "out"
    site.must("push", source, "/team-a/paths:good")
    manifest = node.pull_manifest("team-a/paths", "good").json()
    for path in ("../outside", str(tmp_path / "outside")):
        manifest["layers"][0]["annotations"]["org.opencontainers.image.title"] = path
        assert node.registry("PUT", "/v2/team-a/paths/manifests/bad", body=json.dumps(manifest), headers={"Content-Type": OCI_MANIFEST}).status == 201
        assert "leaves the directory" in refused(site, "pull", f"{node.host}:15000/team-a/paths:bad", "--to", str(out))
    out.mkdir()
    (out / "a").symlink_to(tmp_path)
    assert "symbolic link" in refused(site, "pull", f"{node.host}:15000/team-a/paths:good", "--to", str(out))
    assert sorted(os.listdir(tmp_path)) == ["in", "out"]
    assert "the link a leaves the directory" in refused(site, "push", str(out), "/team-a/paths:link")


def test_a_full_disk_leaves_no_partial_file(site: Site, tmp_path: Path) -> None:
    files, out = {name: random_bytes(2 * MB, seed) for seed, name in enumerate("abc")}, tmp_path / "out"
    site.must("push", write_tree(tmp_path / "in", files), "/team-a/full")
    for size in ("1m", "5m"):
        with small_disk(str(out), size):
            assert " space" in refused(site, "pull", f"{site.agents[0].host}/team-a/full", "--to", str(out))
            assert read_tree(out).items() < files.items()


def test_too_many_files_are_refused_before_any_is_sent(site: Site, tmp_path: Path) -> None:
    with small_disk(str(tmp_path), "1m"):
        output = refused(site, "push", write_tree(tmp_path, {str(i): b"" for i in range(10_000)}), "/team-a/many")
    assert "too many files" in output and "pushed" not in output


def test_small_files_come_in_batches(kraken: str, tmp_path: Path) -> None:
    files = {f"{i:03}": random_bytes(20_000 if i < 297 else 100_000, i) for i in range(300)}
    with Site(kraken, nodes=1, agents=1) as site:
        site.eviction = {"idle": "1h"}  # so that the node has every file
        site.write_config(site.nodes[0])
        site.start().must("push", write_tree(tmp_path / "in", files), "/team-a/small")
        before = site.nodes[0].metric("kr_http_requests_total")
        site.must("pull", f"{site.agents[0].host}/team-a/small", "--to", str(tmp_path / "out"))
        assert read_tree(tmp_path / "out") == files
        assert site.nodes[0].metric("kr_http_requests_total") - before < 100


def test_a_pushed_model_has_the_hubs_names_and_its_cards_fields(site: Site, tmp_path: Path) -> None:
    card = b"---\r\npipeline_tag: fill-mask\r\ntags: [a, b]\r\n---\r\n"
    digest = site.must("push", write_tree(tmp_path, FILES | {"README.md": card}), "/team-a/Acme/Card").split()[-1]
    for revision, commit in {digest[7:47]: digest[7:47], "HEAD": digest[7:47], digest[7:]: digest[7:]}.items():
        info = site.agents[1].registry("GET", f"/team-a/api/models/Acme/Card/revision/{revision}").json()
        assert (info["sha"], info["pipeline_tag"], info["tags"]) == (commit, "fill-mask", ["fill-mask", "a", "b"])
    assert site.agents[1].registry("GET", f"/team-a/api/models/Acme/Card/revision/{'0' * 40}").status == 404


def test_a_pull_removes_only_what_it_wrote(site: Site, tmp_path: Path) -> None:
    out, new = tmp_path / "out", {"swap/inner": b"2", "same": b"same", "changed": b"2"}
    site.must("push", write_tree(tmp_path / "1", {"old/weights": b"1", "edited": b"1", "swap": b"1", "same": b"same", "changed": b"1"}), "/team-a/versions:v1")
    site.must("push", write_tree(tmp_path / "2", new), "/team-a/versions:main")
    site.must("pull", f"{site.agents[0].host}/team-a/versions:v1", "--to", str(out))
    write_tree(out, own := {"edited": b"by the user", "own": b"1"})
    output = site.must("pull", f"{site.agents[0].host}/team-a/versions", "--to", str(out), "--include", "swap/*")
    assert read_tree(out) == own | {"swap/inner": b"2", "same": b"same"} and not (out / "old").exists()
    assert "(2 in all)" in output and '"edited"' in output and "changed removed" in output


def test_a_pull_replaces_only_what_it_wrote(site: Site, tmp_path: Path) -> None:
    out, pull = tmp_path / "out", ("pull", f"{site.agents[0].host}/team-a/updated", "--to", str(tmp_path / "out"))
    for files in ({"weights": b"1"}, {"weights": b"2"}):
        site.must("push", write_tree(tmp_path / "in", files), "/team-a/updated")
        site.must(*pull)
        assert read_tree(out) == files
    site.must("push", write_tree(tmp_path / "in", {"weights": b"3", "own": b"1", "link": b"2", "new/file": b"1"}), "/team-a/updated")
    write_tree(out, {"own": b"2", "new": b"the user's"})
    (out / "link").symlink_to("weights")
    before = read_tree(out)
    assert "  link\nkraken:   own\n" in refused(site, *pull)
    assert "  new" in refused(site, *pull, "--overwrite")
    assert read_tree(out) == before


def test_a_cache_snapshot_is_pushed_without_what_is_excluded(site: Site, tmp_path: Path) -> None:
    write_tree(tmp_path / "models--a--b", {"blobs/1": b"weights"})
    source = write_tree(tmp_path / "models--a--b/snapshots/c", dict.fromkeys(["step/a", "step/.env", "step/.git/x", "logs/x", "catalogs/x"], b"x"))
    os.symlink("../../blobs/1", f"{source}/model.gguf")
    os.symlink("step", f"{source}/latest")
    os.symlink(".", f"{source}/self")
    assert "the link self is a loop" in refused(site, "push", source, "/team-a/snapshot")
    assert "  latest/.env\nkraken:   step/.env\n" in refused(site, "push", source, "/team-a/snapshot", "--exclude", "./self")
    site.must("push", source, "/team-a/snapshot", "--exclude", ".env", "--exclude", "logs/", "--exclude", "./self")
    site.must("pull", f"{site.agents[0].host}/team-a/snapshot", "--to", str(tmp_path / "out"))
    assert read_tree(tmp_path / "out") == {"model.gguf": b"weights", "step/a": b"x", "latest/a": b"x", "catalogs/x": b"x"}


def test_a_docker_archive_becomes_an_image(site: Site, tmp_path: Path) -> None:
    images = [{"Config": "c.json", "RepoTags": [f"saved:{tag}"], "Layers": [f"{tag}/layer.tar"]} for tag in ("v1", "v2")]
    source = write_tree(tmp_path / "in", {"manifest.json": json.dumps(images).encode(), "c.json": b"{}", "v1/layer.tar": b"1", "v2/layer.tar": bytes(1024)})
    with tarfile.open(tmp_path / "saved.tgz", "w:gz") as archive:
        archive.add(source, ".")
    site.must("push", archive.name, "/team-a/saved:v2")
    (layer,) = site.nodes[0].pull_manifest("team-a/saved", "v2").json()["layers"]
    assert (layer["size"], layer["mediaType"]) == (1024, "application/vnd.oci.image.layer.v1.tar")
    assert "has 2 images" in refused(site, "push", archive.name, "/team-a/saved:v3")
    assert site.must("push", archive.name, "/team-a/saved:v3", "--select", "saved:v1")
    assert site.nodes[0].pull_manifest("team-a/saved", "v3").json()["layers"][0]["size"] == 1
    assert "cannot unpack" in refused(site, "push", __file__, "/team-a/saved:v3")


def test_a_killed_push_continues_inside_a_file(kraken: str, tmp_path: Path) -> None:
    with Cluster(kraken, nodes=1, agents=0) as cluster:
        (node,) = cluster.start().nodes
        with closing(Link(node.host, (node.host, 15000))) as link:
            link.cut_after = 20 * MB
            push = [kraken, "push", write_tree(tmp_path / "in", {"large": random_bytes(24 * MB, 3)}), f"{link.address}/large"]
            with subprocess.Popen(push, env={"HOME": str(tmp_path)}) as first:
                wait_for(lambda: link.is_cut, 60, "the push is interrupted")
                first.kill()
            link.mend()
            subprocess.run(push, env={"HOME": str(tmp_path)}, check=True, timeout=120)
            assert link.bytes < 40 * MB and not os.listdir(tmp_path / ".cache/kraken/push")
