"""Emulates separate disks with cgroup write limits. Needs root."""

import contextlib
import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tests.support.harness.prerequisites import MissingPrerequisite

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


@contextlib.contextmanager
def slow_file_system(directory: str, bytes_per_second: int, unwritten_bytes: int = 4_000_000) -> Iterator[None]:
    """Mounts a new one. Writers block once the kernel holds `unwritten_bytes`. Needs cgroup v1 and Linux 6.2."""
    with contextlib.ExitStack() as stack:
        backing = stack.enter_context(tempfile.NamedTemporaryFile()).name
        subprocess.run(["mkfs.ext4", "-q", "-E", "assume_storage_prezeroed=1", backing, "20G"], check=True)
        subprocess.run(["mount", "--mkdir", "-o", "loop", backing, directory], check=True)
        stack.callback(subprocess.run, ["umount", "--lazy", directory], check=True)
        disk = disk_of(directory)
        writeback, throttle = Path("/sys/class/bdi", disk), CGROUPS / "blkio/blkio.throttle.write_bps_device"
        if not (throttle.exists() and (writeback / "max_bytes").exists()):
            raise MissingPrerequisite("cannot limit a disk's writeback")
        for setting, value in {throttle: f"{disk} 0", writeback / "max_ratio": "100", writeback / "strict_limit": "0"}.items():
            stack.callback(setting.write_text, value)
        for setting, value in {throttle: f"{disk} {bytes_per_second}", writeback / "max_bytes": str(unwritten_bytes), writeback / "strict_limit": "1"}.items():
            setting.write_text(value, encoding="ascii")
        yield
