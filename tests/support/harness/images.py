"""Blobs, manifests and image layouts to push."""

import hashlib
import json
import os
import random
from collections.abc import Sequence

OCI_MANIFEST = "application/vnd.oci.image.manifest.v1+json"
MANIFEST_TYPES = (
    OCI_MANIFEST,
    "application/vnd.oci.image.index.v1+json",
    "application/vnd.docker.distribution.manifest.v2+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
)
ACCEPT = ", ".join(MANIFEST_TYPES)


def digest_of(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def random_bytes(size: int, seed: int | str) -> bytes:
    return random.Random(seed).randbytes(size)


def image_manifest(config: tuple[str, int], layers: Sequence[tuple[str, int]]) -> bytes:
    """Builds an OCI manifest from (digest, size) pairs."""

    def descriptor(media_type: str, blob: tuple[str, int]) -> dict[str, object]:
        return {"mediaType": media_type, "digest": blob[0], "size": blob[1]}

    return json.dumps(
        {
            "schemaVersion": 2,
            "mediaType": OCI_MANIFEST,
            "config": descriptor("application/vnd.oci.image.config.v1+json", config),
            "layers": [descriptor("application/vnd.oci.image.layer.v1.tar", layer) for layer in layers],
        }
    ).encode()


def write_layout(folder: str, layers: Sequence[bytes]) -> str:
    """Writes an OCI image layout and returns the digest of its manifest."""
    os.makedirs(os.path.join(folder, "blobs", "sha256"))

    def store(content: bytes) -> tuple[str, int]:
        with open(os.path.join(folder, "blobs", "sha256", digest_of(content).split(":")[1]), "wb") as file:
            file.write(content)
        return digest_of(content), len(content)

    config = store(b"{}")
    digest, size = store(image_manifest(config, [store(layer) for layer in layers]))
    with open(os.path.join(folder, "index.json"), "w", encoding="utf-8") as file:
        json.dump({"schemaVersion": 2, "manifests": [{"mediaType": OCI_MANIFEST, "digest": digest, "size": size}]}, file)
    return digest
