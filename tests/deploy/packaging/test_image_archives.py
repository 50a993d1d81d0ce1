"""The container image has no program but Kraken, which must therefore unpack an archive by itself."""

import json
import os
import subprocess
import tarfile
from pathlib import Path

import pytest

from tests.deploy.packaging.empty_root import Root
from tests.deploy.packaging.test_packages import CONFIG, running, the_only, wait_ready, write, write_image

pytestmark = pytest.mark.full
KRAKEN = "/usr/bin/kraken"
USER = 10001


def unpack_image(layout: Path, folder: str) -> Root:
    def blob(descriptor: dict[str, str]) -> Path:
        return layout / "blobs" / descriptor["digest"].replace(":", "/")

    (manifest,) = json.loads((layout / "index.json").read_text())["manifests"]
    (layer,) = json.loads(blob(manifest).read_text())["layers"]
    with tarfile.open(blob(layer)) as tar:
        tar.extractall(folder, numeric_owner=True, filter="fully_trusted")
    return Root(folder)


def test_the_image_pushes_compressed_archives(work: str) -> None:
    root = unpack_image(Path(the_only(f"{work}/dist/*.oci")), f"{work}/image-archives")
    assert sorted(os.listdir(root.path("usr/bin"))) == ["docker-credential-kraken", "kraken"]
    write(root.path("etc/kraken/node.yaml"), CONFIG)
    with running(root, KRAKEN, "node", "--config", "/etc/kraken/node.yaml", user=USER):
        wait_ready(root, KRAKEN)
        for compression in ("gz", "zst", "xz", "bz2"):
            content, saved = os.urandom(300_000), f"{work}/saved-{compression}"
            digest = write_image(saved, content)
            with tarfile.open(root.path("tmp/saved.tar"), f"w:{compression}") as tar:
                tar.add(saved, "模型")  # The image has no locale that could express this name.
            name = f"127.0.0.1:15000/test/archive:{compression}"
            # A container engine takes HOME from the image's /etc/passwd.
            push = ["chroot", f"--userspec={USER}:{USER}", root.folder, KRAKEN, "push", "/tmp/saved.tar", name]
            subprocess.run(push, env={"PATH": "/usr/sbin:/usr/bin", "HOME": "/var/lib/kraken"}, check=True)
            root.run(KRAKEN, "pull", name, f"/tmp/{compression}")
            assert Path(root.path(f"tmp/{compression}/blobs/sha256/{digest}")).read_bytes() == content
