"""The load generators: typed calls of the C++ programs in this directory."""

import contextlib
import http.client
import json
import subprocess
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

from tests.support.harness import Agent, Node, Process

Result = dict[str, Any]

REGISTRY_PORT, ORIGIN_PORT, TRACKER_PORT, TAG_PORT, ADMIN_PORT = 15000, 15002, 15003, 15004, 14002
BLOB_REPOSITORY = "bench/push"
BLOB_BYTES = 512 << 20


def addresses(processes: Iterable[Process], port: int) -> list[str]:
    return [f"{process.host}:{port}" for process in processes]


def escape(name: str) -> str:
    """Escape a path segment, except for the placeholders of words.h."""
    return quote(name, safe="{}")


def tag_path(tag: str, digest: str | None = None) -> str:
    return f"/tags/{escape(tag)}" + (f"/digest/{digest}" if digest else "")


def blob_path(digest: str) -> str:
    return f"/v2/{BLOB_REPOSITORY}/blobs/{digest}"


def announce_body(digest: str, peer_id: Sequence[str] = ("{i}",), ip: str = "127.0.0.99") -> str:
    """The announce of a peer that is still downloading. `peer_id` is padded to 20 bytes; it and `ip` may hold placeholders."""
    padded = ",".join([*peer_id, *"1" * (20 - len(peer_id))])
    return f'{{"digest":"{digest}","peer":{{"peer_id":[{padded}],"ip":"{ip}","port":1,"origin":false,"complete":false}}}}'


@dataclass(frozen=True)
class Clients:
    build: Path

    def run(self, program: str, *arguments: str, allow_errors: bool = False, **options: object) -> Result:
        """Run a program and parse its JSON. `warm_up=2` becomes `--warm-up 2`, and a list is joined with commas.

        Raises if any request failed, unless `allow_errors` is set.
        """
        command = [str(self.build / "bench" / program), *arguments]
        for name, value in options.items():
            command += ["--" + name.replace("_", "-"), ",".join(map(str, value)) if isinstance(value, list) else str(value)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=1800, check=False)
        if done.returncode != 0 and not (allow_errors and done.stdout):
            raise RuntimeError(f"{' '.join(command)}: {done.stderr.strip()} {done.stdout.strip()}")
        result: Result = json.loads(done.stdout)
        return result

    def rate(self, servers: Iterable[Process], port: int, target: str, clients: int = 64, **options: Any) -> Result:
        return self.run("http_rate", to=addresses(servers, port), target=target, clients=clients, **options)

    def put_tags(self, nodes: Iterable[Node], tag: str, digest: str, **options: Any) -> Result:
        return self.rate(nodes, TAG_PORT, tag_path(tag, digest), method="PUT", **options)

    def get_tags(self, nodes: Iterable[Node], tag: str, **options: Any) -> Result:
        return self.rate(nodes, TAG_PORT, tag_path(tag), **options)

    def push(self, node: Node, size: int, *flags: str, seed: int = 1, repository: str = BLOB_REPOSITORY) -> Result:
        return self.run("blob_push", *flags, to=f"{node.host}:{REGISTRY_PORT}", repository=repository, bytes=size, seed=seed)

    def download(self, servers: Sequence[str], target: str, **options: Any) -> Result:
        return self.run("blob_pull", "--from", ",".join(servers), target=target, **options)

    def pull(self, servers: Iterable[Node | Agent], digest: str, **options: Any) -> Result:
        """Pull a blob through all of `servers` at once."""
        return self.download([f"{server.host}:{server.registry_port}" for server in servers], blob_path(digest), **options)


def first_byte_ms(agent: Agent, digest: str) -> float:
    """Time the first byte of a blob, then read the rest so that it does not disturb the next sample."""
    with contextlib.closing(http.client.HTTPConnection(agent.host, agent.registry_port, timeout=60)) as connection:
        start = time.monotonic()
        connection.request("GET", blob_path(digest))
        response = connection.getresponse()
        first = response.read(1)
        elapsed = time.monotonic() - start
        assert response.status == 200 and first, response.status
        while response.read(1 << 20):
            pass
    return elapsed * 1e3
