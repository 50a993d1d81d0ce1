"""Builds the packages once, and runs each test of this directory in network, mount and PID namespaces of its own."""

import os
import shutil
import subprocess
import sys

import pytest

from tests.support.harness import ROOT, require

# Bash stays as process 1 to reap orphans: stopping a daemon waits until its process is gone.
UNSHARE = ["unshare", "--net", "--pid", "--fork", "--mount-proc", "--kill-child", "bash", "-c", 'ip link set lo up && "$@"; exit $?', "bash"]


@pytest.fixture(scope="module")
def work(tmp_path_factory):
    """A directory with the packages of build/release in dist/."""
    require(os.geteuid() == 0, "installing packages into a new root requires root")
    directory = tmp_path_factory.mktemp("packaging")
    subprocess.run([ROOT / "scripts/package", "--as-built", "--to", directory / "dist"], check=True)
    yield str(directory)
    shutil.rmtree(directory)


def pytest_pyfunc_call(pyfuncitem):
    program = f"import {pyfuncitem.module.__name__} as tests; tests.{pyfuncitem.name}({pyfuncitem.funcargs['work']!r})"
    subprocess.run([*UNSHARE, sys.executable, "-c", program], cwd=ROOT, check=True)
    return True
