"""A one-node production cluster to which tests attach other services before they start it."""

import dataclasses
import ssl
from typing import Any, Self

from tests.process.content.images import Client, Image
from tests.support.harness import Production
from tests.support.harness.hosted_registry import HostedRegistry, Traits


class Site(Production):
    def __init__(self, kraken: str) -> None:
        super().__init__(kraken, nodes=1, agents=0, settings={"remotes": {}, "raft": {"shards": 4}})
        self.node = self.nodes[0]
        self.mocks: dict[str, HostedRegistry] = {}

    def host(self, number: int) -> str:
        return f"{self.subnet.prefix}.{number}"

    def mock(self, name: str, traits: Traits, tls: ssl.SSLContext | None = None) -> HostedRegistry:
        self.mocks[name] = HostedRegistry(self.host(210), self.host(211), dataclasses.replace(traits), tls)
        self.cleanup.callback(self.mocks[name].close)
        return self.mocks[name]

    def add_backend(self, name: str, backend: dict[str, Any], **entry: Any) -> None:
        """For the repositories below `name`."""
        self.settings["backends"].insert(0, {"namespace": f"^{name}/", "name": name, "backend": backend, **entry})

    def add_remote(self, name: str, address: str, **entry: Any) -> None:
        self.settings["remotes"][name] = {"address": address, "type": "registry", "match": [f"^{name}/"], "deletes": True, **entry}

    def start(self) -> Self:
        self.write_config(self.node)
        return super().start()

    def client(self, repository: str) -> Client:
        return Client(self.node, repository)


def publish(registry: HostedRegistry, repository: str, image: Image, *tags: str) -> Image:
    registry.blobs.update(image.blobs)
    registry.manifests.setdefault(repository, {}).update(dict.fromkeys((image.name, *tags), image.body))
    return image


def has_image(registry: HostedRegistry, repository: str, tag: str, image: Image) -> bool:
    return registry.manifests.get(repository, {}).get(tag) == image.body and all(registry.blobs.get(name) == blob for name, blob in image.blobs.items())
