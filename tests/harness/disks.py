"""Inspects the nodes' data directories."""

import subprocess

from tests.harness.cluster import Cluster
from tests.harness.processes import Node

QUICK = "gc:\n  hold: 1s\n  grace: 1s\n"  # node_yaml for prompt garbage collection


def files_of(node: Node) -> set[str]:
    found = subprocess.run(["find", f"{node.folder}/blobs", "-type", "f", "-name", "?" * 64], check=True, capture_output=True, text=True)
    return {"sha256:" + path.rsplit("/", 1)[1] for path in found.stdout.split()}


def blobs_on_disk(cluster: Cluster) -> set[str]:
    """The digests of the blobs stored on any node."""
    return {digest for node in cluster.nodes for digest in files_of(node)}


def written_bytes(path: str) -> int:
    """The file's size without trailing zeros, which a write-ahead log preallocates (docs/formats/wal.md)."""
    with open(path, "rb") as file:
        return len(file.read().rstrip(b"\0"))
