"""Limits processes' CPU time as a container runtime does. Needs root."""

import contextlib
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.support.harness.prerequisites import MissingPrerequisite
from tests.support.harness.processes import Process

CGROUPS = Path("/sys/fs/cgroup")
PERIOD_US = 100_000


@contextlib.contextmanager
def cpu_limit(processes: Sequence[Process], cores: float) -> Iterator[None]:
    """Each process gets `cores` of its own until the block ends."""
    root, setting = (CGROUPS / "cpu", "cpu.cfs_quota_us") if (CGROUPS / "cpu").exists() else (CGROUPS, "cpu.max")

    def remove(group: Path) -> None:
        for pid in (group / "cgroup.procs").read_text().split():
            with contextlib.suppress(ProcessLookupError):
                (root / "cgroup.procs").write_text(pid)
        group.rmdir()

    with contextlib.ExitStack() as stack:
        try:
            for process in processes:
                group = Path(tempfile.mkdtemp(prefix="kraken-test-", dir=root))
                stack.callback(remove, group)
                (group / setting).write_text(str(int(cores * PERIOD_US)))
                (group / "cgroup.procs").write_text(str(process.running.pid))
        except OSError as error:
            raise MissingPrerequisite(f"cannot limit CPU time: {error}") from error
        yield
