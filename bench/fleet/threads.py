"""What the threads of running processes use."""

import contextlib
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.usage import pid_of
from tests.harness import require_program
from tests.harness.processes import Process


def seconds_by_thread(processes: Sequence[Process]) -> dict[str, float]:
    """CPU time, added up by thread name."""
    seconds: dict[str, float] = {}
    for thread in (path for process in processes if process.process for path in Path(f"/proc/{pid_of(process)}/task").iterdir()):
        name, used = ((thread / file).read_text(encoding="ascii").split()[0] for file in ("comm", "schedstat"))
        seconds[name] = seconds.get(name, 0) + int(used) / 1e9
    return seconds


@contextlib.contextmanager
def system_calls(processes: Sequence[Process], counts: list[int]) -> Iterator[None]:
    """Adds their number to `counts`. Counting costs CPU time."""
    pids = ",".join(str(pid_of(process)) for process in processes)
    command = [require_program("perf"), "stat", "--field-separator= ", "--event=raw_syscalls:sys_enter", f"--pid={pids}", "--log-fd=1", "cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as perf:
        assert perf.stdin and perf.stdout and perf.stdin.write(b"?") and perf.stdout.read(1), "perf did not start"
        yield
        counts.append(int(perf.communicate()[0].split()[0]))
