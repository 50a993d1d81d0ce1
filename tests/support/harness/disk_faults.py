"""Controls libdisk_faults.so below a process. tests/support/fault/disk_faults.cc lists the faults."""

import os
from pathlib import Path

from tests.support.harness.processes import Process


def fault_environment(node: Process, shim: str) -> None:
    """Takes effect at its next start."""
    node.environment = {"LD_PRELOAD": os.path.abspath(shim), "FAULT_CONTROL": node.folder + ".faults", "FAULT_LOG": node.folder + ".fired"}


def switch(node: Process, *faults: str) -> None:
    """A running process sees them at its next write or sync."""
    new = Path(node.folder + ".faults.new")
    new.write_text("".join(fault + "\n" for fault in faults), encoding="utf-8")
    new.rename(node.folder + ".faults")


def fired(node: Process) -> str:
    log = Path(node.folder + ".fired")
    return log.read_text(encoding="utf-8") if log.exists() else ""
