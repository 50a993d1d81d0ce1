"""An image of ordinary shape, and a client that pulls it the way containerd does."""

import contextlib
import hashlib
import http.client
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from tests.harness import ACCEPT, Node, random_bytes, request

REPOSITORY = "bench/app"
LAYERS = (29_000_000, 3_500_000, 12_000_000, 250, 1_400_000, 100, 2000, 22_000_000, 600_000, 32_000, 6_000_000, 1200, 180_000, 900_000, 400)
LAYERS_AT_ONCE = 3


def push(node: Node, tag: str, sizes: Sequence[int]) -> list[str]:
    """Returns the layers' digests."""
    return node.push_image(REPOSITORY, tag, [random_bytes(size, f"{tag}/{index}") for index, size in enumerate(sizes)])[1]


def pull(host: str, port: int, tag: str) -> float:
    """Verifies every blob and retries nothing. Returns the monotonic time of the end."""

    def fetch(digest: str) -> None:
        with contextlib.closing(http.client.HTTPConnection(host, port, timeout=600)) as connection:
            connection.request("GET", f"/v2/{REPOSITORY}/blobs/{digest}")
            response, checksum = connection.getresponse(), hashlib.sha256()
            while data := response.read1(1 << 18):
                checksum.update(data)
        assert f"sha256:{checksum.hexdigest()}" == digest, (response.status, digest)

    resolved = request("HEAD", host, port, f"/v2/{REPOSITORY}/manifests/{tag}", headers={"Accept": ACCEPT})
    assert resolved.status == 200, resolved
    manifest = request("GET", host, port, f"/v2/{REPOSITORY}/manifests/{resolved.headers['Docker-Content-Digest']}", headers={"Accept": ACCEPT}).json()
    fetch(manifest["config"]["digest"])
    with ThreadPoolExecutor(LAYERS_AT_ONCE) as pool:
        list(pool.map(fetch, [layer["digest"] for layer in manifest["layers"]]))
    return time.monotonic()
