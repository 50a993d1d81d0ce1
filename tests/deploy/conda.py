"""Test tools that Debian 12 lacks, from conda-forge."""

import fcntl
import subprocess

from tests.support.harness import ROOT, require_program

HELM = "kubernetes-helm=3"


def install(*packages):
    """Returns the directory with their programs."""
    prefix = ROOT / "build/tools" / "+".join(packages).replace("=", "-")
    prefix.parent.mkdir(parents=True, exist_ok=True)
    with open(prefix.parent / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / "complete").exists():
            subprocess.run([require_program("micromamba"), "create", "--yes", "--quiet", "--prefix", prefix, "--channel", "conda-forge", *packages], check=True)
            (prefix / "complete").touch()
    return prefix / "bin"
