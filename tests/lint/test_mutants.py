"""The product shares its libraries with the simulators, but has none of the switches that activate a mutant."""

import subprocess
from pathlib import Path


def hooks(program: str | Path, *options: str) -> set[str]:
    symbols = subprocess.check_output(["nm", "--format=just-symbols", *options, program], text=True).split()
    assert symbols
    # mold names the slot that holds a symbol's address after the symbol, even if that address is null.
    return {name for name in symbols if ("active_mutant" in name or "before_abort" in name) and not name.endswith("$got")}


def test_only_simulators_can_activate_a_mutant(kraken: str, build: Path) -> None:
    assert hooks(build / "tests/sim/raft_sim", "--defined-only")
    assert hooks(kraken, "--defined-only") == set()
    assert hooks(kraken, "--dynamic") == set(), "a preloaded library could define it"
