"""Nodes that each have a disk of their own, as real ones do: a cgroup gives each the same small share of this machine's. Needs root."""

import contextlib
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

from kraken_cluster import Cluster

RATE = 125_000_000  # bytes a second: a cloud's plain volume
CGROUPS = Path("/sys/fs/cgroup")


def disk_of(folder: str) -> str:
    """MAJOR:MINOR of the whole disk; a partition takes no limit."""
    number = os.stat(folder).st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve(strict=True)
    whole = device.parent if (device / "partition").exists() else device
    return (whole / "dev").read_text(encoding="ascii").strip()


@contextlib.contextmanager
def own_disk() -> Iterator[Path]:
    """The list of a new cgroup's processes, which must end before it does."""
    disk = disk_of(tempfile.gettempdir())
    if (CGROUPS / "blkio").exists():  # version 1
        root, setting, limit = CGROUPS / "blkio", "blkio.throttle.write_bps_device", f"{disk} {RATE}"
    else:
        root, setting, limit = CGROUPS, "io.max", f"{disk} wbps={RATE}"
    group = Path(tempfile.mkdtemp(prefix="kraken-bench-", dir=root))
    try:
        (group / setting).write_text(limit, encoding="ascii")
        yield group / "cgroup.procs"
    finally:
        group.rmdir()


def cannot_limit_disks() -> str:
    """Why not; empty where they can be limited."""
    try:
        with own_disk():
            return ""
    except OSError as error:
        return f"a disk's writes cannot be limited here: {error}"


@contextlib.contextmanager
def on_own_disks(kraken: str) -> Iterator[Cluster]:
    """Three nodes that run, and keep two copies."""
    with contextlib.ExitStack() as stack:
        disks = [stack.enter_context(own_disk()) for _ in range(3)]
        cluster = stack.enter_context(Cluster(kraken, max_replica=2)).start()
        for disk, node in zip(disks, cluster.nodes, strict=True):
            disk.write_text(str(node.process.pid), encoding="ascii")
        yield cluster
