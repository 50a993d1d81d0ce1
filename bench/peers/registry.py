"""Debian's docker-registry with file system storage."""

import contextlib
import json
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bench.peers.process import serving

PORT = 5000


@contextlib.contextmanager
def docker_registry(host: str) -> Iterator[str]:
    """Yield its address."""
    address = f"{host}:{PORT}"
    with tempfile.TemporaryDirectory(prefix="kraken-registry-") as root:
        settings = {"version": "0.1", "log": {"level": "error"}, "storage": {"filesystem": {"rootdirectory": root}}, "http": {"addr": address}}
        config = Path(root, "config.yml")
        config.write_text(json.dumps(settings), encoding="utf-8")
        with serving(["docker-registry", "serve", str(config)], host, PORT):
            yield address
