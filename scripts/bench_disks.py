"""Pushes to nodes that each have a disk of their own, as real ones do: a cgroup gives each the same small share of this machine's. Needs root."""

import contextlib
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bench_figure import Figure
from bench_memory import touched_memory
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


def push_to(bench, index: int, size: int) -> dict[str, float]:
    with contextlib.ExitStack() as stack:
        disks = [stack.enter_context(own_disk()) for _ in range(3)]
        cluster = stack.enter_context(Cluster(bench.kraken, max_replica=2)).start()
        for disk, node in zip(disks, cluster.nodes, strict=True):
            disk.write_text(str(node.process.pid), encoding="ascii")
        with touched_memory(3 * size):
            return bench.program("blob_push", "--to", f"{cluster.nodes[index].host}:15000", "--bytes", str(size))


def own_disks(bench) -> Iterator[Figure]:
    """The same blob goes to each of three nodes, so that one push is to a node that is no owner. The slowest counts."""
    try:
        with own_disk():
            pass
    except OSError as error:
        yield Figure("swarm/own_disks", "s", [], note=f"a disk's writes cannot be limited here: {error}")
        return
    short, long = 256 << 20, 5 * 10**9
    seconds = [push_to(bench, index, short)["seconds"] for index in range(3)]
    yield Figure("swarm/own_disks_push", "s", seconds, peer="bytes / rate", peer_values=[short / RATE], judge=max)
    # Not beside bytes / rate: version 1 of cgroups does not count what the kernel writes back by itself, a tenth of a long push.
    pushes = [push_to(bench, index, long) for index in range(3)]
    puts, copies = [one["put_seconds"] for one in pushes], [one["patch_seconds"] for one in pushes]
    yield Figure("swarm/own_disks_last_put", "s", puts, bar=1.5, peer="one copy", peer_values=copies, at_most=True, judge=max)
