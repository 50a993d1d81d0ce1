"""`kraken repair images` after the loss of two nodes out of three."""

import shutil
from pathlib import Path

import pytest

from tests.process.backup.site import BackupSite, layer_of
from tests.process.content.images import Client, make_image
from tests.support.harness import wait_for
from tests.support.harness.object_store import blob_key


@pytest.mark.slow
def test_images_are_refilled_and_collection_resumes(kraken: str) -> None:
    with BackupSite(kraken, nodes=3, agents=1, gc={"hold": "2s", "grace": "2s"}) as site:
        site.settings["backends"][1]["namespace"] = "^stored/"
        site.max_replica = 3  # so that any survivor has every blob
        site.configure()
        survivor, *lost = site.start().nodes
        app, stored = Client(survivor, "team-a/app"), Client(survivor, "stored/app")
        images = {tag: make_image(tag) for tag in ("saved", "cached", "gone", "intact", "stored")}
        assert app.push(images["saved"], "saved") == 201
        site.backup("create")
        for tag in ("cached", "gone", "intact"):
            assert app.push(images[tag], tag) == 201
        assert Client(site.agents[0], "team-a/app").can_pull(images["cached"])
        site.backend.stop()  # so that no record mentions its copy
        assert stored.push(images["stored"], "v1") == 201
        wait_for(lambda: all(survivor.has_file(blob) for image in images.values() for blob in [image.name, *image.blobs]), 30, "the survivor has every blob")
        site.backup("create", "--dry-run")  # reads every shard there

        for node in site.nodes:
            node.kill()
        copy = Path(site.backend.root, blob_key(layer_of(images["stored"])))
        copy.parent.mkdir(parents=True)
        Path(survivor.blob_file(layer_of(images["stored"]))).rename(copy)
        for tag in ("saved", "cached", "gone"):
            Path(survivor.blob_file(layer_of(images[tag]))).unlink()
        assert "kraken repair images" in site.command("repair", "--offline", "recover", "--config", survivor.config, "--data", f"{survivor.folder}/metadata", "--yes-lose-data")
        site.wait_ready([survivor.start()])
        for node in lost:
            shutil.rmtree(node.folder)
            node.start()
            wait_for(lambda node=node: site.run("repair", "replace", f"origin{node.index}").returncode == 0, 60, "the node is replaced", interval=1)
        site.wait_ready(site.nodes, 120)
        assert "gc_suspended" in site.problems()

        def affected(*arguments: str) -> set[str]:
            result = site.run("repair", *arguments)
            print(result.stdout)
            found = {line.rpartition(":")[2] for line in result.stdout.splitlines() if line.startswith("affected: ")}
            assert result.returncode == (6 if found else 0), result.stdout
            return found

        assert affected("images", "--dry-run") == {"saved", "cached", "gone", "v1"}
        assert "affected: team-a/app:gone" in site.refused(1, "create")
        site.end_outage("stored")
        assert affected("images") == {"cached", "gone"}
        wait_for(lambda: survivor.status()["agents"], 90, "the agent reports", interval=1)
        assert affected("--from-agents") == {"gone"}
        assert f"{layer_of(images['gone'])[7:]}, would copy" not in site.command("repair", "--dry-run")
        assert app.delete(images["gone"].name) == 202
        assert site.backup("restore", "--missing")["lost_blobs"] == 0
        site.wait_until_solved("gc_suspended")
        wait_for(lambda: not survivor.has_file(images["gone"].name), 60, "the deleted image is collected")
        assert all(app.can_pull(images[tag]) for tag in ("saved", "cached", "intact")) and stored.can_pull(images["stored"])
