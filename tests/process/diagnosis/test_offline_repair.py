"""`kraken repair --offline` on damaged copies of one stopped cluster. Needs root."""

import json
import os
import random
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.harness import Cluster, random_bytes, wait_for

USER = 461


class Stopped(Cluster):
    def words(self, *options):
        data = [f"--data=origin{node.index}={node.folder}/metadata,{node.folder}/blobs" for node in self.nodes]
        return ["repair", "--offline", "--config", self.nodes[0].config, *data, *options]

    def repair(self, *options, prefix=()):
        result = subprocess.run([*prefix, self.kraken, *self.words("-o", "json", *options)], stdout=subprocess.PIPE, check=False)
        return result.returncode, json.loads(result.stdout or "{}")

    def intact(self):
        paths = {(node, digest): Path(node.blob_file(digest)) for node in self.nodes for digest in self.blobs}
        return {(node, digest) for (node, digest), path in paths.items() if path.exists() and path.read_bytes() == self.blobs[digest]}

    def foreign_files(self):
        return [path for node in self.nodes for path in Path(node.folder).rglob("*") if path.stat().st_uid != USER and path.name != ".repair"]


@pytest.fixture(scope="module")
def original(kraken):
    with Stopped(kraken, nodes=3, max_replica=2, node_yaml="raft:\n  adopt_after: 1s\n  replace: true\n") as cluster:
        cluster.start()
        contents = [random_bytes(size, size) for size in (*range(1000, 1020), 256 << 10, 900_000)]
        cluster.blobs = {cluster.nodes[0].push_blob("r/x", content): content for content in contents}
        assert cluster.run("repair").returncode == 0
        assert "stop it first" in cluster.run(*cluster.words("--apply")).stdout
        for node in cluster.nodes:
            node.stop()
            os.rename(node.folder, f"{node.folder}.original")
        yield cluster


@pytest.fixture
def cluster(original):
    for node in original.nodes:
        node.kill()
        shutil.rmtree(node.folder, ignore_errors=True)
        subprocess.run(["cp", "-a", "--sparse=always", f"{node.folder}.original", node.folder], check=True)
        subprocess.run(["chown", "-R", f"{USER}:{USER}", node.folder], check=True)
        original.write_config(node)
    return original


def damage(path, rng):
    content = bytearray(path.read_bytes())
    kind, offset = rng.choice(["missing", "truncated", "flipped"]), rng.randrange(len(content))
    content[offset] ^= 1
    path.write_bytes(content[:offset] if kind == "truncated" else content)
    if kind == "missing":
        path.unlink()


@pytest.mark.parametrize("seed", [pytest.param(0, marks=pytest.mark.sanitized), 1, 2, 3, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(4, 40))])
def test_every_blob_with_an_intact_copy_pulls_again(cluster, seed):
    """Even seeds may lose blobs."""
    rng = random.Random(seed)
    if rng.random() < 0.5:
        shutil.rmtree(f"{rng.choice(cluster.nodes).folder}/blobs")
    for digest in cluster.blobs:
        holders = [node for node in cluster.nodes if node.has_file(digest)]
        for node in rng.sample(holders, rng.randint(0, len(holders) - seed % 2)):
            damage(Path(node.blob_file(digest)), rng)
    metadata, fate = Path(rng.choice(cluster.nodes).folder, "metadata"), rng.choice(["intact", "lost", "corrupt"])
    if fate == "lost":
        shutil.rmtree(metadata)
    elif fate == "corrupt":
        for path in metadata.glob("MANIFEST-*"):
            path.write_bytes(rng.randbytes(path.stat().st_size))
    hashstate = "".join(f"  {node.host}: {{label: origin{node.index}, weight: {rng.choice([100, 100, 400])}}}\n" for node in cluster.nodes)
    for node in cluster.nodes:
        cluster.write_config(node, hashstate)

    before = cluster.intact()
    restorable = {digest for _, digest in before}
    lost = sorted(digest.removeprefix("sha256:") for digest in cluster.blobs.keys() - restorable)
    assert cluster.repair()[0] == 6 and cluster.intact() == before
    for options in (["--apply"], []):
        code, report = cluster.repair(*options)
        assert (code, report["lost"]) == (6 if lost else 0, lost)
    after = cluster.intact()
    assert before <= after and not cluster.foreign_files()
    assert all(sum((node, digest) in after for node in cluster.nodes) >= 2 for digest in restorable)

    if fate == "corrupt":
        assert cluster.run("repair", "--set-aside", "--data", str(metadata)).returncode == 0
    cluster.start()
    for node in cluster.nodes:
        for digest in restorable:
            assert node.pull_blob("r/x", digest) == cluster.blobs[digest]


def test_wrong_arguments_change_nothing(cluster):
    shutil.rmtree(f"{cluster.nodes[2].folder}/blobs")
    before, line = cluster.intact(), " ".join(cluster.words("--apply"))
    first, second, third = (node.folder for node in cluster.nodes)
    for wrong, message in (
        (line.replace("origin2=", "orign2="), "belongs to origin2"),
        (line.replace(f"origin2={third}/metadata", "orign2="), "its labels are origin0, origin1, origin2"),
        (line.replace(f"{second}/blobs", f"{second}/new").replace(f"{first}/blobs", f"{second}/blobs"), "belongs to origin1"),
        (line.replace(f"{first}/blobs", first), "no blob directory"),
        (line.replace("--offline", ""), "needs --offline"),
        (f"repair --set-aside --dry-run --data {first}/metadata", "no --dry-run"),
    ):
        result = cluster.run(*wrong.split())
        assert result.returncode != 0 and message in result.stdout, result
    assert cluster.intact() == before


def test_a_mount_point_is_filled_as_far_as_it_has_room(cluster):
    blobs = next(f"{node.folder}/blobs" for node in cluster.nodes if node.has_file(list(cluster.blobs)[-1]))
    script = f'mount -t tmpfs -o size=600k,mode=755 none {blobs}; "$@"; code=$?; [ -z "$(find {blobs} -uid 0)" ] && exit $code'
    code, report = cluster.repair("--apply", prefix=["unshare", "--mount", "sh", "-c", script, "sh"])
    assert code == 6 and not report["lost"] and len(report["findings"]) > 5
    assert [one["bytes"] for one in report["findings"] if one["repaired"] != "OK"] == [900_000]


def test_a_killed_repair_leaves_no_wrong_file(cluster):
    node, whole = cluster.nodes[2], cluster.intact()
    for count in range(1, 12, 2):
        shutil.rmtree(f"{node.folder}/blobs")
        with subprocess.Popen([cluster.kraken, *cluster.words("--apply")], stdout=subprocess.DEVNULL) as process:
            wait_for(lambda count=count: len(node.find("blobs/??")) >= count or process.poll() is not None, 60, "it writes", 0.001)
            process.kill()
        assert {(node, digest) for digest in cluster.blobs if node.has_file(digest)} <= cluster.intact() and not cluster.foreign_files()
    assert cluster.repair("--apply")[0] == 0 and cluster.intact() == whole and not node.find("blobs/.repair")


def test_a_directory_that_cannot_be_listed_is_no_success(cluster):
    assert cluster.repair()[0] == 0
    directory = Path(cluster.nodes[0].blob_file("sha256:" + "0" * 64)).parent
    directory.parent.mkdir(parents=True, exist_ok=True)
    directory.touch()
    assert cluster.repair()[0] == 6
