"""`kraken inspect` on a running, a stopped and a damaged node, compared with RocksDB's ldb."""

import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import ClassVar

import pytest

from tests.support.harness import Production, random_bytes, wait_for
from tests.support.harness.access import PASSWORD

FAMILIES = ("raft", "tag", "manifest", "blob", "metainfo", "ref", "task", "peer", "session")
TAGS = 200  # enough for several blocks in one table


class Site(Production):
    eviction: ClassVar = {"disabled": True}

    def inspect(self, *arguments, code=0):
        result = self.run("inspect", *map(str, arguments))
        assert result.returncode == code, result.stdout
        return result.stdout

    def json(self, *arguments, code=0):
        return json.loads(self.inspect(*arguments, "-o", "json", code=code))


@pytest.fixture(scope="module")
def site(kraken):
    """Node 0 is running and node 2 is stopped."""
    with Site(kraken, agents=0, max_replica=3, settings={"raft": {"shards": 4}}) as site:
        node, stopped = site.start().nodes[0], site.nodes[2]
        site.manifest, digests = node.push_image("team-a/app", "v0", [random_bytes(5000, "layer")])
        site.layer = digests[-1]
        for i in range(1, TAGS):
            assert node.put_tag(f"team-a/app:v{i}", site.manifest).status == 200
        site.upstream.image("v1", [random_bytes(5000, "never pulled")])
        assert node.pull_manifest("upstream/app", "v1").status == 200
        subprocess.run([kraken, "user", "add", "carol", "--host", node.host], input=PASSWORD, env=site.cli_environment, text=True, check=True)

        def caught_up():
            result = json.loads(site.run("inspect", "check", "--host", stopped.host, "-o", "json").stdout)
            return result["tags"] >= TAGS and result["files"] == result["blobs"] and not result["problems"]

        wait_for(caught_up, 60, "all rows and files on the last node", interval=0.5)
        assert stopped.stop() == 0
        yield site


@pytest.fixture
def data(site, tmp_path):
    """A copy of the stopped node's metadata, beside a copy of its blobs."""
    return shutil.copytree(site.nodes[2].folder, tmp_path / "node") / "metadata"


def ldb(*arguments):
    return subprocess.run(["ldb", "--ignore_unknown_options", *arguments], check=True, capture_output=True, text=True).stdout


def test_rows_match_ldb(site, data):
    for family in FAMILIES:
        arguments = (f"--db={data}", f"--column_family={family}", "dump", "--hex")
        expected = ldb(*arguments).splitlines()
        if family in ("raft", "tag"):
            expected = [line.split()[0] + " ==> (hidden)" if line.startswith("0x0000") else line for line in expected]
        assert site.inspect(*arguments).splitlines() == expected

    tags = (f"--db={data}", "--column_family=tag")
    keys = ldb(*tags, "scan", "--hex", "--no_value", "--from=0x0001").split()
    for arguments in (
        ("scan", "--hex", f"--from={keys[20]}", f"--to={keys[30]}"),
        ("scan", "--key_hex", "--no_value", "--max_keys=100000"),
        ("dump", "--hex", f"--from={keys[20]}", "--max_keys=3"),
        ("get", "--hex", keys[20]),
    ):
        assert site.inspect(*tags, *arguments) == ldb(*tags, *arguments) != ""
    assert [family["family"] for family in site.json("list_column_families", f"--db={data}")["families"]] == list(FAMILIES)


def test_scan_shows_tags_before_settings(site, data):
    def keys(*arguments):
        page = site.json("scan", "tag", "--data", data, *arguments)
        return [row["key_hex"] for row in page["rows"]], page["more"]

    stored = [key[2:].lower() for key in ldb(f"--db={data}", "--column_family=tag", "scan", "--hex", "--no_value").split()]
    settings = [key for key in stored if key.startswith("0000")]
    tags = stored[len(settings) :]
    assert len(settings) >= 2
    assert keys("--limit=10000") == (tags + settings, False)
    assert keys(f"--limit={len(tags)}") == (tags, True)
    assert keys("--limit=2", "--after", tags[-2]) == ([tags[-1], settings[0]], True)
    assert keys("--after", tags[-1]) == (settings, False)
    assert keys("--after", settings[0]) == (settings[1:], False)
    assert keys("--shard=0") == (settings, False)
    live = site.inspect("scan", "tag")
    assert "team-a/app:v0" in live and "setting=" not in live


@pytest.mark.sanitized
def test_ranges_and_secrets(site, data):
    values = re.findall(r"==> 0x(\w+)", ldb(f"--db={data}", "--column_family=tag", "dump", "--hex", "--to=0x0001"))
    secret = re.search(rb"\$([./\w]{40,})", bytes.fromhex("".join(values)))[1]
    for source in ((), ("--data", data)):
        rows = site.json("scan", "tag", "--from", "team-a/app:v97", "--to", "team-a/app:v99", *source)["rows"]
        assert {row["key"].split()[2] for row in rows} == {"team-a/app:v97", "team-a/app:v98"}
        assert "not a hexadecimal key" in site.inspect("scan", "tag", "--from=0xZZ", *source, code=1)
        everything = site.inspect("dump", "--hex", "-o", "json", *source)
        assert "access/user/carol" in everything
        assert secret.decode() not in everything and secret.hex() not in everything


def test_checkpoints(site, data, tmp_path):
    site.inspect("checkpoint", "--checkpoint_dir=copy")
    site.inspect("checkpoint", "--data", data, f"--checkpoint_dir={tmp_path}/copy/")
    for copy in (Path(site.nodes[0].folder, "copy"), tmp_path / "copy"):
        assert copy.stat().st_mode & 0o777 == 0o700
        assert site.json("check", "--data", copy)["tags"] >= TAGS
        assert ldb(f"--db={copy}", "checkconsistency") == "OK\n"
    assert "--blobs" in site.inspect("check", "--data", tmp_path / "copy")
    assert "already exists" in site.inspect("checkpoint", "--checkpoint_dir=copy", code=1)
    for outside in (tmp_path / "outside", "../outside", "blobs/outside"):
        assert "only to a new directory in" in site.inspect("checkpoint", f"--checkpoint_dir={outside}", code=1)
    for source in ((), ("--data", data)):  # the checkpoint has flushed the running node
        tables = site.json("tables", *source)["tables"]
        assert sum(table["entries"] for table in tables if table["family"] == "tag") >= TAGS


@pytest.mark.parametrize(("family", "code"), [("manifest", "manifest_missing"), ("blob", "blob_missing"), ("ref", "reference_missing")])
def test_check_finds_a_missing_row(site, data, family, code):
    prefix = "team-a/app" if family == "manifest" else site.layer
    key = site.json("scan", family, "--prefix", prefix, "--data", data)["rows"][0]["key_hex"]
    ldb(f"--db={data}", f"--column_family={family}", "delete", "--hex", f"0x{key}")
    problems = site.json("check", "--data", data, code=6)["problems"]
    assert {problem["code"] for problem in problems} == {code}
    assert all(problem["subject"].startswith("team-a/app") for problem in problems)


def test_check_finds_bad_files(site, data):
    next(data.parent.rglob(site.layer[7:])).write_bytes(b"short")
    next(data.parent.rglob(site.manifest[7:])).unlink()
    problems = site.json("check", "--data", data, code=6)["problems"]
    assert {(problem["code"], problem["subject"]) for problem in problems} == {("file_size", site.layer), ("file_missing", site.manifest)}


def test_damaged_store(site, data):
    def rows(*arguments, code=0):
        output = site.inspect("dump", "tag", "--data", data, "--hex", *arguments, code=code)
        return [line for line in output.splitlines() if " ==> " in line], output

    intact, _ = rows()
    table = max((data / table["file"] for table in site.json("tables", "--data", data)["tables"] if table["family"] == "tag"), key=lambda path: path.stat().st_size)
    content = bytearray(table.read_bytes())
    content[6000] ^= 0xFF  # in the second block
    table.write_bytes(content)

    assert "--ignore-damage" in rows(code=6)[1]
    assert table.name in site.inspect("check", "--data", data, code=6)
    for lost in ([], list(data.glob("MANIFEST-*"))):
        for path in lost:
            path.unlink()
        assert [row["file"] for row in site.json("tables", "--data", data, code=6)["tables"] if row["damage"]] == [table.name]
        salvaged, output = rows("--ignore-damage", code=6)
        assert {intact[0], intact[-1]} < set(salvaged) < set(intact)
        assert f"{table.name}: rows between 0x" in output
