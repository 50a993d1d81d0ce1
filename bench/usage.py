"""CPU time and disk writes of running servers, from /proc."""

import os
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Protocol

from bench.clients import Result


class Server(Protocol):
    @property
    def process(self) -> subprocess.Popen[bytes] | None: ...


def pid_of(server: Server) -> int:
    assert server.process, "the server is not running"
    return server.process.pid


def proc_file(server: Server, name: str) -> Path:
    return Path(f"/proc/{pid_of(server)}/{name}")


def cpu_seconds(servers: Sequence[Server]) -> float:
    """User and system time so far."""
    rows = [proc_file(server, "stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split() for server in servers]
    return sum(int(row[11]) + int(row[12]) for row in rows) / os.sysconf("SC_CLK_TCK")


def thread_cpu_seconds(server: Server) -> dict[str, float]:
    """By thread name."""
    tasks = proc_file(server, "task").iterdir()
    rows = {(task / "comm").read_text(encoding="utf-8").strip(): (task / "stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split() for task in tasks}
    return {name: (int(row[11]) + int(row[12])) / os.sysconf("SC_CLK_TCK") for name, row in rows.items()}


def cpu_during(servers: Sequence[Server], work: Callable[[], object]) -> float:
    before = cpu_seconds(servers)
    work()
    return cpu_seconds(servers) - before


def with_server_cpu(servers: Sequence[Server], load: Callable[[], Result]) -> Result:
    """Run `load` and add `server_us`, the servers' CPU microseconds per response, to its result."""
    before = cpu_seconds(servers)
    result = load()
    return result | {"server_us": (cpu_seconds(servers) - before) * 1e6 / result["answers"]}


def busy_cores(servers: Sequence[Server], seconds: float) -> float:
    return cpu_during(servers, lambda: time.sleep(seconds)) / seconds


def disk_writes(servers: Sequence[Server]) -> int:
    """Bytes written so far, except those that were unlinked before they reached the disk."""
    counters = [dict(line.split(": ") for line in proc_file(server, "io").read_text(encoding="ascii").splitlines()) for server in servers]
    return sum(int(counter["write_bytes"]) - int(counter["cancelled_write_bytes"]) for counter in counters)


def reset_peak_memory(server: Server) -> None:
    proc_file(server, "clear_refs").write_text("5", encoding="ascii")
