"""Images of every shape, and a client that pushes and pulls them as containerd does."""

import hashlib
import json
from dataclasses import dataclass, field
from typing import Any

from tests.support.harness import OCI_MANIFEST, Process, digest_of, random_bytes

OCI_INDEX = "application/vnd.oci.image.index.v1+json"
EVICTABLE_BYTES = 70_000


def name_of(content: bytes, algorithm: str) -> str:
    return f"{algorithm}:{hashlib.new(algorithm, content).hexdigest()}"


@dataclass(frozen=True)
class Image:
    name: str  # the digest that it is pushed by
    body: bytes = field(repr=False)
    blobs: dict[str, bytes] = field(repr=False, compare=False)
    children: tuple[Image, ...] = ()
    subject: Image | None = field(default=None, repr=False)

    @property
    def sha256(self) -> str:
        return digest_of(self.body)

    @property
    def media_type(self) -> str:
        return OCI_INDEX if self.children else OCI_MANIFEST

    @property
    def cosign_tag(self) -> str:
        return self.sha256.replace(":", "-") + ".sig"

    def descriptor(self) -> dict[str, Any]:
        return {"mediaType": self.media_type, "digest": self.name, "size": len(self.body)}


def make_image(seed: str, algorithm: str = "sha256", subject: Image | None = None, layer: bytes | None = None) -> Image:
    blobs = {name_of(blob, algorithm): blob for blob in (json.dumps({"seed": seed}).encode(), layer or random_bytes(EVICTABLE_BYTES, seed))}
    config, *layers = ({"mediaType": "application/octet-stream", "digest": name, "size": len(blob)} for name, blob in blobs.items())
    manifest = {"schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": config, "layers": layers}
    body = json.dumps(manifest | ({"subject": subject.descriptor()} if subject else {})).encode()
    return Image(name_of(body, algorithm), body, blobs, subject=subject)


def make_index(*children: Image) -> Image:
    body = json.dumps({"schemaVersion": 2, "mediaType": OCI_INDEX, "manifests": [child.descriptor() for child in children]}).encode()
    return Image(digest_of(body), body, {}, children)


class Client:
    def __init__(self, server: Process, repository: str) -> None:
        self.server, self.repository = server, repository

    def request(self, method: str, path: str, **more: Any) -> Any:
        return self.server.registry(method, f"/v2/{self.repository}/{path}", keep_alive=True, **more)

    def exists(self, path: str) -> bool:
        answer = self.request("HEAD", path)
        assert answer.status in (200, 404), f"rule 2: HEAD before a push gave {answer.status}"
        return answer.status == 200

    def put(self, image: Image, tag: str | None = None) -> int:
        reference = f"{image.name}?tag={tag}" if tag and image.name != image.sha256 else tag or image.name
        return self.request("PUT", f"manifests/{reference}", body=image.body, headers={"Content-Type": image.media_type}).status

    def push(self, image: Image, tag: str | None = None) -> int:
        self.exists(f"manifests/{image.name}")
        for child in image.children:
            assert self.push(child) == 201
        for name, blob in image.blobs.items():
            if not self.exists(f"blobs/{name}"):
                answer = self.request("POST", f"blobs/uploads/?digest={name}", body=blob)
                assert answer.status == 201, answer
        return self.put(image, tag)

    def delete(self, reference: str) -> int:
        return self.request("DELETE", f"manifests/{reference}").status

    def resolve(self, reference: str) -> str | int:
        """The manifest's digest as the server names it, or the status of an error."""
        answer = self.request("GET", f"manifests/{reference}")
        return answer.headers["Docker-Content-Digest"] if answer.status == 200 else answer.status

    def can_pull(self, image: Image) -> bool:
        parts = {f"manifests/{image.name}": image.body} | {f"blobs/{name}": blob for name, blob in image.blobs.items()}
        return all(self.request("GET", path).body == content for path, content in parts.items()) and all(map(self.can_pull, image.children))

    def tags(self, may_be_unknown: bool = False) -> list[str]:
        """Follows pages of two. `may_be_unknown`: only a backend that is down could say that there are none."""
        tags, query = [], "n=2"
        while query:
            answer = self.request("GET", f"tags/list?{query}")
            assert answer.status in (200, 404) or (may_be_unknown and answer.status == 503), answer
            tags += answer.json().get("tags") or []
            query = answer.headers.get("Link", "").partition("?")[2].partition(">")[0]
        return tags

    def referrers(self, image: Image) -> list[str] | int:
        answer = self.request("GET", f"referrers/{image.name}")
        return sorted(one["digest"] for one in answer.json()["manifests"]) if answer.status == 200 else answer.status
