"""What the threads of running processes use."""

from collections.abc import Sequence
from pathlib import Path

from bench.usage import pid_of
from tests.support.harness.processes import Process


def seconds_by_thread(processes: Sequence[Process]) -> dict[str, float]:
    """CPU time, added up by thread name."""
    seconds: dict[str, float] = {}
    for thread in (path for process in processes if process.process for path in Path(f"/proc/{pid_of(process)}/task").iterdir()):
        name, used = ((thread / file).read_text(encoding="ascii").split()[0] for file in ("comm", "schedstat"))
        seconds[name] = seconds.get(name, 0) + int(used) / 1e9
    return seconds
