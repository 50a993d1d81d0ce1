#!/usr/bin/env python3
"""Makes a container image of one layer, as an OCI layout, out of a folder; no daemon is needed.

usage: image.py --root FOLDER --to LAYOUT --tag TAG --version VERSION --seconds SECONDS

With one --root per architecture, the tag names an index of their images.
The same files give the same digest: names are sorted, owners are fixed, and every file is of the time SECONDS.
"""
import argparse
import gzip
import hashlib
import io
import json
import os
import tarfile
import time

USER = 10001  # kraken, in the image's /etc/passwd
OWNED = "var/lib/kraken"  # what the user may write
ARCHITECTURES = {62: "amd64", 183: "arm64"}  # by e_machine in the ELF header


class Layout:
    def __init__(self, folder: str) -> None:
        self.folder = folder
        os.makedirs(os.path.join(folder, "blobs", "sha256"), exist_ok=True)

    def add(self, media_type: str, content: bytes) -> dict[str, object]:
        """The blob's descriptor."""
        digest = hashlib.sha256(content).hexdigest()
        with open(os.path.join(self.folder, "blobs", "sha256", digest), "wb") as file:
            file.write(content)
        return {"mediaType": media_type, "digest": f"sha256:{digest}", "size": len(content)}

    def write(self, name: str, value: object) -> None:
        with open(os.path.join(self.folder, name), "w", encoding="utf-8") as file:
            json.dump(value, file, sort_keys=True)


def layer_of(root: str, seconds: int) -> bytes:
    """All of `root` as a tar."""
    def fixed(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.mtime = seconds
        owner = USER if entry.name == OWNED else 0
        entry.uid = entry.gid = owner
        entry.uname = entry.gname = ""
        return entry

    paths = []
    for folder, folders, files in os.walk(root):
        paths += [os.path.relpath(os.path.join(folder, name), root) for name in folders + files]
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.PAX_FORMAT) as tar:
        for path in sorted(paths):
            tar.add(os.path.join(root, path), arcname=path, recursive=False, filter=fixed)
    return buffer.getvalue()


def platform_of(root: str) -> dict[str, str]:
    with open(os.path.join(root, "usr/bin/kraken"), "rb") as binary:
        return {"architecture": ARCHITECTURES[int.from_bytes(binary.read(20)[18:], "little")], "os": "linux"}


def add_image(root: str, layout: Layout, version: str, seconds: int) -> dict[str, object]:
    """The manifest's descriptor."""
    tar = layer_of(root, seconds)
    layer = layout.add("application/vnd.oci.image.layer.v1.tar+gzip", gzip.compress(tar, 6, mtime=0))
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))
    config = layout.add("application/vnd.oci.image.config.v1+json", json.dumps({
        "created": created,
        **platform_of(root),
        "config": {
            "User": f"{USER}:{USER}",
            "Env": ["PATH=/usr/bin"],
            "Entrypoint": ["/usr/bin/kraken"],
            "Cmd": ["node", "--config", "/etc/kraken/node.yaml"],
            "Volumes": {f"/{OWNED}": {}},
            "Healthcheck": {"Test": ["CMD", "/usr/bin/kraken", "health", "--local"]},
            "StopSignal": "SIGTERM",
            "Labels": {"org.opencontainers.image.title": "kraken", "org.opencontainers.image.version": version},
        },
        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(tar).hexdigest()]},
        "history": [{"created": created, "created_by": "scripts/package image"}],
    }, sort_keys=True).encode())
    manifest_type = "application/vnd.oci.image.manifest.v1+json"
    return layout.add(manifest_type, json.dumps(
        {"schemaVersion": 2, "mediaType": manifest_type, "config": config, "layers": [layer]}, sort_keys=True).encode())


def write_image(roots: list[str], layout: Layout, tag: str, version: str, seconds: int) -> str:
    """The digest that the tag names."""
    images = [add_image(root, layout, version, seconds) | {"platform": platform_of(root)} for root in roots]
    index_type = "application/vnd.oci.image.index.v1+json"
    index = json.dumps({"schemaVersion": 2, "mediaType": index_type, "manifests": images}, sort_keys=True).encode()
    manifest = images[0] if len(images) == 1 else layout.add(index_type, index)
    layout.write("oci-layout", {"imageLayoutVersion": "1.0.0"})
    layout.write("index.json", {"schemaVersion": 2, "manifests": [manifest | {"annotations": {"org.opencontainers.image.ref.name": tag}}]})
    return str(manifest["digest"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--root", required=True, action="append")
    for name in ("--to", "--tag", "--version"):
        parser.add_argument(name, required=True)
    parser.add_argument("--seconds", type=int, required=True)
    words = parser.parse_args()
    print(write_image(words.root, Layout(words.to), words.tag, words.version, words.seconds))


if __name__ == "__main__":
    main()
