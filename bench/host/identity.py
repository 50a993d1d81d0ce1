"""What was measured, and where."""

import os
import platform
import subprocess
from pathlib import Path

from tests.harness import ROOT


def commit() -> str:
    """Empty outside a Git checkout, or if tracked files have changed."""
    done = subprocess.run(["git", "describe", "--always", "--dirty", "--exclude=*"], cwd=ROOT, capture_output=True, text=True, check=False)
    return "" if "dirty" in done.stdout else done.stdout.strip()


def machine() -> str:
    lines = (line.partition(":") for line in Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines())
    cpu = {key.strip(): value.strip() for key, _, value in lines}
    model = cpu.get("model name", platform.machine()).replace("(R)", "")
    has_sha = {"sha_ni", "sha2"} & set(cpu.get("flags", cpu.get("Features", "")).split())
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    return f"{model} {'with' if has_sha else 'without'} SHA instructions, {len(os.sched_getaffinity(0))} cores, {memory:.0f} GiB of memory"
