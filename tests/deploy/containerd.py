"""The newest containerd, which Debian 12 lacks, built from its Go module."""

import fcntl
import os
import subprocess
from pathlib import Path

from tests.support.harness import ROOT, require_program

VERSION = "v2.4.4"
PROGRAMS = ("containerd", "containerd-shim-runc-v2", "ctr")


def newest_containerd() -> Path:
    """Returns the directory with its programs."""
    directory = ROOT / f"build/tools/containerd-{VERSION}"
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not all((directory / name).exists() for name in PROGRAMS):
            packages = [f"github.com/containerd/containerd/v2/cmd/{name}@{VERSION}" for name in PROGRAMS]
            subprocess.run([require_program("go"), "install", "-gcflags=all=-N -l", *packages], env={**os.environ, "GOBIN": str(directory), "CGO_ENABLED": "0"}, check=True)
    return directory
