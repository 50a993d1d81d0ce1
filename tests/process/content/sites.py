"""Production clusters that are cheap to restart and quick to evict."""

import os
import shutil
from pathlib import Path
from typing import Any

from tests.process.content.images import EVICTABLE_BYTES, Client, Image
from tests.support.harness import Production, digest_of, wait_for


class Site(Production):
    eviction = Production.eviction | {"idle": "1s"}

    def __init__(self, kraken: str, agents: int = 0, nodes: int = 1, **settings: Any) -> None:
        super().__init__(kraken, nodes=nodes, agents=agents, settings={"raft": {"shards": 4}, **settings})

    def client(self, repository: str) -> Client:
        return Client(self.nodes[-1], repository)

    def configure(self, **settings: Any) -> None:
        """Takes effect at the next start."""
        self.settings.update(settings)
        for node in self.nodes:
            self.write_config(node)

    def restart(self, wipe: bool = False) -> None:
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            if wipe:
                shutil.rmtree(node.folder)
            node.start()
        self.wait_ready(self.nodes)

    def command(self, *arguments: str) -> str:
        return self._run_checked(*arguments)

    def end_outage(self, namespace: str = "probe") -> None:
        if self.backend.process is None:
            self.backend.start()
            for node in self.nodes:
                probe = Client(node, f"{namespace}/{os.urandom(8).hex()}")
                wait_for(lambda probe=probe: probe.resolve("absent") == 404, 30, "the node reaches the bucket again")

    def has_layer(self, image: Image) -> bool:
        return any(node.has_file(digest_of(blob)) for node in self.nodes for blob in image.blobs.values() if len(blob) >= EVICTABLE_BYTES)

    def links(self, repository: str, image: Image) -> list[Path]:
        """The bucket's objects that make the image part of the repository (docs/formats/backend.md)."""
        keys = [f"docker/registry/v2/repositories/{repository}/_manifests/revisions/sha256/{image.sha256[7:]}/link"]
        if subject := image.subject:
            key = subject.name if subject.name == subject.sha256 else digest_of(subject.name.encode())
            keys.append(f"_kraken/{repository}/_referrers/{key[7:]}/{image.sha256[7:]}")
        return [Path(self.backend.root, key) for key in keys]

    def push_durably(self, repository: str, image: Image, tag: str) -> None:
        assert self.client(repository).push(image, tag) == 201
        wait_for(lambda: self.backend.tag(repository, tag) == image.sha256, 30, "the tag is in the bucket")
