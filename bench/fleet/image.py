"""An image of ordinary shape, and a client that pulls it the way containerd does."""

import contextlib
import hashlib
import http.client
import json
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from tests.support.harness import ACCEPT, Node, random_bytes

REPOSITORY = "bench/app"
LAYERS = (29_000_000, 3_500_000, 12_000_000, 250, 1_400_000, 100, 2000, 22_000_000, 600_000, 32_000, 6_000_000, 1200, 180_000, 900_000, 400)
LAYERS_AT_ONCE = 3


def push(node: Node, tag: str, sizes: Sequence[int]) -> list[str]:
    """Returns the layers' digests."""
    return node.push_image(REPOSITORY, tag, [random_bytes(size, f"{tag}/{index}") for index, size in enumerate(sizes)])[1]


def pull(
    host: str, port: int, tag: str, repository: str = REPOSITORY, first_layers: list[float] | None = None, login: Callable[[], dict[str, str]] = dict, registry: str = ""
) -> float:
    """Verifies every blob and retries nothing. Returns the seconds that it took, and adds the first layer's to `first_layers`.

    `registry` is named as containerd names it to a mirror."""
    start = time.monotonic()
    headers = {"Accept": ACCEPT}
    idle: list[http.client.HTTPConnection] = []

    def send(method: str, path: str, consume: Callable[[bytes], None]) -> http.client.HTTPResponse:
        connection = idle.pop()
        connection.request(method, f"/v2/{repository}/{path}" + (registry and f"?ns={registry}"), headers=headers)
        with connection.getresponse() as response:
            if response.status == 401 and "Authorization" not in headers and (secret := login()):
                headers.update(secret)
                response.read()
                idle.append(connection)
                return send(method, path, consume)
            assert response.status == 200, (response.status, path)
            while data := response.read1(1 << 18):
                consume(data)
        idle.append(connection)
        return response

    def fetch(digest: str) -> None:
        checksum = hashlib.sha256()
        send("GET", f"blobs/{digest}", checksum.update)
        assert f"sha256:{checksum.hexdigest()}" == digest
        if first_layers is not None and digest == manifest["layers"][0]["digest"]:
            first_layers.append(time.monotonic() - start)

    with contextlib.ExitStack() as stack, ThreadPoolExecutor(LAYERS_AT_ONCE) as pool:
        idle += [stack.enter_context(contextlib.closing(http.client.HTTPConnection(host, port, timeout=600))) for _ in range(LAYERS_AT_ONCE)]
        body = bytearray()
        send("GET", "manifests/" + send("HEAD", f"manifests/{tag}", body.extend).headers["Docker-Content-Digest"], body.extend)
        manifest = json.loads(body)
        fetch(manifest["config"]["digest"])
        list(pool.map(fetch, [layer["digest"] for layer in manifest["layers"]]))
    return time.monotonic() - start
