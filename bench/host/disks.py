"""Emulates one disk per node with cgroup write limits. Needs root."""

import contextlib
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tests.harness.prerequisites import MissingPrerequisite

CGROUPS = Path("/sys/fs/cgroup")


def disk_of(directory: str) -> str:
    """MAJOR:MINOR of the whole disk, since a partition cannot be limited."""
    number = os.stat(directory).st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve(strict=True)
    whole = device.parent if (device / "partition").exists() else device
    return (whole / "dev").read_text(encoding="ascii").strip()


@contextlib.contextmanager
def throttled_disk(bytes_per_second: int) -> Iterator[Path]:
    """Yield the `cgroup.procs` file of a new cgroup. Its processes must exit before the block ends."""
    with contextlib.ExitStack() as stack:
        try:
            disk = disk_of(tempfile.gettempdir())
            if (CGROUPS / "blkio").exists():  # cgroup v1
                root, setting, limit = CGROUPS / "blkio", "blkio.throttle.write_bps_device", f"{disk} {bytes_per_second}"
            else:
                root, setting, limit = CGROUPS, "io.max", f"{disk} wbps={bytes_per_second}"
            group = Path(tempfile.mkdtemp(prefix="kraken-bench-", dir=root))
            stack.callback(group.rmdir)
            (group / setting).write_text(limit, encoding="ascii")
        except OSError as error:
            raise MissingPrerequisite(f"cannot limit disk writes: {error}") from error
        yield group / "cgroup.procs"
