"""Corrupt blob files that nobody pulls."""

import json
import os
from pathlib import Path
from typing import Any

import pytest

from tests.process.backup.site import BackupSite, corrupt, layer_of
from tests.process.content.images import make_image
from tests.support.harness import Process, digest_of, random_bytes, wait_for


class ScrubbedSite(BackupSite):
    eviction = BackupSite.eviction | {"idle": "1h"}
    scrub = ""  # lines of the section `blobs`

    def extra_yaml(self, process: Process) -> str:
        return self.scrub + super().extra_yaml(process)

    def scrub_with(self, **settings: str) -> None:
        self.scrub = "".join(f"  {key}: {value}\n" for key, value in settings.items())
        self.configure()
        self.restart()

    def hashing(self) -> dict[str, Any]:
        return self.nodes[0].status()["nodes"][0]["repair"]["hashing"]


def is_intact(path: Path) -> bool:
    try:
        return digest_of(path.read_bytes()) == f"sha256:{path.name}"
    except FileNotFoundError:
        return False


@pytest.mark.sanitized
def test_commands_find_and_replace_corrupt_files(kraken: str) -> None:
    with ScrubbedSite(kraken, nodes=2, backends=[]) as site:
        image = make_image("app")
        assert site.start().client("team-a/app").push(image, "v1") == 201
        first, second = paths = [Path(node.blob_file(layer_of(image))) for node in site.nodes]
        site.backup("create")

        corrupt(second)
        assert site.run("repair", "images", "--dry-run").returncode == 6 and not is_intact(second)
        assert "replaced 1 corrupt file" in site.command("repair", "scrub")
        assert is_intact(second) and site.hashing()["finished_unix"]
        for command in (["repair", "images"], ["backup", "restore", "--yes"]):
            for path in paths:
                corrupt(path)
            assert "corrupt copy" not in site.command(*command, "--no-hash")
            assert "corrupt copy" in site.command(*command) and all(map(is_intact, paths))

        site.command("inspect", "check", "--hash", "--orphans", "--host", site.nodes[0].host)
        site.nodes[0].stop()
        corrupt(first)
        orphan, stray = Path(site.nodes[0].blob_file(digest_of(b""))), first.with_name(first.name[:4] + "0" * 60 + ".midstates")
        orphan.parent.mkdir(parents=True, exist_ok=True)
        for path in (orphan, stray, first.with_suffix(".midstates")):
            path.touch()
        result = site.run("inspect", "check", "--hash", "--orphans", "--data", site.nodes[0].folder, "-o", "json")
        found = {one["subject"]: one["code"] for one in json.loads(result.stdout)["problems"]}
        assert (result.returncode, found) == (6, {layer_of(image): "file_corrupt", str(orphan): "file_orphan", str(stray): "file_orphan"})


def test_the_scrub_keeps_its_place_and_heals_from_the_backend(kraken: str) -> None:
    with ScrubbedSite(kraken) as site:
        node, images = site.start().nodes[0], [make_image(str(i), layer=random_bytes(600_000, i)) for i in range(8)]
        for i, image in enumerate(images):
            site.push_durably("team-a/app", image, f"v{i}")
        first, *_, last = sorted(Path(node.blob_file(layer_of(image))) for image in images)
        corrupt(last)
        os.utime(first, (1, 2))
        site.scrub_with(scrub_interval="1s", scrub_period="20s")
        wait_for(lambda: Path(node.folder, "blobs/scrub").read_text().split()[-1] >= first.name, 30, "the scrub has passed the first layer")
        node.kill()
        assert first.stat().st_atime == 1 and not is_intact(last)

        corrupt(first)
        site.scrub_with()
        wait_for(lambda: site.hashing()["finished_unix"], 30, "the pass ends", interval=0.5)
        assert is_intact(last) and not is_intact(first) and site.hashing()["corrupt"] == 1
        site.scrub_with(scrub_period="2s")
        wait_for(lambda: is_intact(first), 10, "the next pass replaces the first layer")
