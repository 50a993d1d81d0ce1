"""The diagnostic commands that need no cluster."""

import os
import re
import subprocess
from pathlib import Path

from tests.support.harness import ROOT


def run(*command: str | Path, **environment: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, env=os.environ | environment, input="", capture_output=True, text=True, check=False)


def test_tune_asks_never_lowers_a_limit_and_can_be_undone(kraken: str, tmp_path: Path) -> None:
    low, high = tmp_path / "proc/sys/net/core/somaxconn", tmp_path / "proc/sys/net/ipv4/tcp_max_syn_backlog"
    for path, value in ((low, "128\n"), (high, "65536\n")):
        path.parent.mkdir(parents=True)
        path.write_text(value)
    optimize = (ROOT / "examples/distributed/scripts/performance_monitor.sh", "optimize", "--root", tmp_path)
    unconfirmed = run(*optimize, KRAKEN=kraken)
    assert unconfirmed.returncode == 1 and re.search(r"net.core.somaxconn +128 +4096", unconfirmed.stdout)
    assert run(*optimize, "--dry-run", "--yes", KRAKEN=kraken).returncode == 0 and low.read_text() == "128\n"
    for changes in (1, 0):
        assert f"Settings to change: {changes}" in run(*optimize, "--yes", KRAKEN=kraken).stdout
    assert (low.read_text(), high.read_text()) == ("4096\n", "65536\n")
    assert (tmp_path / "etc/sysctl.d/60-kraken.conf").read_text() == "net.core.somaxconn = 4096\n"
    assert run(kraken, "tune", "undo", "--root", tmp_path).returncode == 0
    assert low.read_text() == "128\n" and not list((tmp_path / "etc/sysctl.d").iterdir())


def test_the_manual_lists_every_problem_code(kraken: str) -> None:
    known = re.findall(r"(?m)^(\w+) +(page|ticket) ", run(kraken, "help", "problems").stdout)
    documented = re.findall(r"(?m)^\| `(\w+)` \| (page|ticket) \|", (ROOT / "docs/reference/problems.md").read_text())
    assert known and sorted(known) == sorted(documented)
    assert run(kraken, "help", "nonsense").returncode == 5
