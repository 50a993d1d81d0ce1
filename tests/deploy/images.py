"""Images made of this machine's programs, in place of public ones."""

import json
import os
import re
import subprocess

from tests.support.harness import OCI_MANIFEST, digest_of


def write_image(layout, entrypoint, files=()):
    """Writes an OCI layout with the program, its libraries and `files`. Random padding makes each one new."""
    libraries = re.findall(r"/\S+", subprocess.run(["ldd", entrypoint[0]], capture_output=True, text=True, check=False).stdout)
    (layout / "blobs/sha256").mkdir(parents=True)
    (layout / "padding").write_bytes(os.urandom(2 << 20))
    paths = [path.lstrip("/") for path in (entrypoint[0], *libraries, *files)]
    tar = subprocess.check_output(["tar", "-ch", "--no-recursion", "-C", layout, "padding", "-C", "/", *paths])

    def store(kind, content):
        content = content if isinstance(content, bytes) else json.dumps(content).encode()
        (layout / "blobs" / digest_of(content).replace(":", "/")).write_bytes(content)
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest_of(content), "size": len(content)}

    config = {"architecture": "amd64", "os": "linux", "config": {"Entrypoint": entrypoint}, "rootfs": {"type": "layers", "diff_ids": [digest_of(tar)]}}
    manifest = {"schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": store("config.v1+json", config), "layers": [store("layer.v1.tar", tar)]}
    (layout / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [store("manifest.v1+json", manifest)]}))
    (layout / "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')
    return layout


def hello_image(layout):
    return write_image(layout, ["/bin/busybox", "echo", "hello"])
