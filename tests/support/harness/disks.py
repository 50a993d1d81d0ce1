"""Inspects the nodes' data directories."""

import contextlib
import os
import subprocess
from collections.abc import Iterator

from tests.support.harness.cluster import Cluster
from tests.support.harness.prerequisites import require
from tests.support.harness.processes import Node

QUICK = "gc:\n  hold: 1s\n  grace: 1s\n"  # node_yaml for prompt garbage collection


def files_of(node: Node) -> set[str]:
    command = ["find", f"{node.folder}/blobs", "-ignore_readdir_race", "-type", "f", "-name", "?" * 64]
    found = subprocess.run(command, check=True, capture_output=True, text=True)
    return {"sha256:" + path.rsplit("/", 1)[1] for path in found.stdout.split()}


def blobs_on_disk(cluster: Cluster) -> set[str]:
    """The digests of the blobs stored on any node."""
    return {digest for node in cluster.nodes for digest in files_of(node)}


def open_removed_files(node: Node) -> list[str]:
    """Blobs that are removed but keep their disk space, because the node has them open."""
    command = ["find", f"/proc/{node.running.pid}/fd", "-ignore_readdir_race", "-lname", "*/blobs/* (deleted)"]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.split()


def written_bytes(path: str) -> int:
    """The file's size without trailing zeros, which a write-ahead log preallocates (docs/formats/wal.md)."""
    with open(path, "rb") as file:
        return len(file.read().rstrip(b"\0"))


@contextlib.contextmanager
def small_disk(folder: str, size: str, *options: str) -> Iterator[None]:
    """A tmpfs of its own at `folder`."""
    os.makedirs(folder, exist_ok=True)
    done = subprocess.run(["mount", "-t", "tmpfs", "-o", ",".join([f"size={size}", *options]), "kraken-test", folder], stderr=subprocess.PIPE, text=True, check=False)
    require(done.returncode == 0, f"cannot mount a tmpfs: {done.stderr.strip()}")
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", folder], check=True)


@contextlib.contextmanager
def read_only(folder: str) -> Iterator[None]:
    """Files that are already open stay writable."""
    require(subprocess.run(["mount", "-o", "bind,ro", folder, folder], check=False, capture_output=True).returncode == 0, "permission to mount")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
