"""What was measured, and where."""

import os
import platform
import re
import subprocess
from pathlib import Path


def commit(kraken: Path) -> str:
    """The commit that the binary was built from. Empty if it is unknown, or if tracked files had changed."""
    version = subprocess.run([kraken, "version"], capture_output=True, text=True, check=False).stdout if kraken.exists() else ""
    match = re.search(r"\(commit ([0-9a-f]+)\)", version)
    return match[1] if match else ""


def machine() -> str:
    lines = (line.partition(":") for line in Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines())
    cpu = {key.strip(): value.strip() for key, _, value in lines}
    model = cpu.get("model name", platform.machine()).replace("(R)", "")
    has_sha = {"sha_ni", "sha2"} & set(cpu.get("flags", cpu.get("Features", "")).split())
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    return f"{model} {'with' if has_sha else 'without'} SHA instructions, {len(os.sched_getaffinity(0))} cores, {memory:.0f} GiB of memory"
