"""Runs a third-party HTTP server for the length of a block."""

import contextlib
import subprocess
from collections.abc import Iterator, Sequence
from typing import Any

from tests.support.harness import UNREACHABLE, request, require_program, wait_for


@contextlib.contextmanager
def serving(command: Sequence[str], host: str, port: int, **popen: Any) -> Iterator[None]:
    def responds() -> bool:
        assert process.poll() is None, f"{command[0]} exited with status {process.returncode}"
        with contextlib.suppress(*UNREACHABLE):
            request("GET", host, port, "/", timeout=2)
            return True
        return False

    require_program(command[0])
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, **popen) as process:
        try:
            wait_for(responds, 30, f"{command[0]} responds")
            yield
        finally:
            process.terminate()
