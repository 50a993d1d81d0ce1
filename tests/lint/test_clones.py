"""A second clone finds in the compiler cache what the first has compiled, and clang-tidy finds the files that are compiled as one."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.lint import new_files
from tests.support.harness import ROOT

HEADER = "CMakeFiles/kraken_precompiled_product.dir/cmake_pch.hxx.pch"
GROUP = "src/base/CMakeFiles/kraken_src_base.dir/__/__/unity/kraken_src_base/assert/unit.cc.o"


def configured(clone: Path, comment: str) -> Path:
    """The build folder of a clone whose compiler settings end with that comment."""
    clone.mkdir()
    for entry in ROOT.iterdir():
        if entry.name not in ("build", "cmake"):
            (clone / entry.name).symlink_to(entry)
    shutil.copytree(ROOT / "cmake", clone / "cmake")
    with (clone / "cmake" / "kraken.cmake").open("a", encoding="utf-8") as settings:
        settings.write(f"# {comment}\n")
    subprocess.run(["cmake", "--preset", "tsan"], cwd=clone, check=True)
    return clone / "build" / "tsan"


def compile_base(build: Path) -> list[str]:
    """Compiles the first group of src/base with its precompiled header, and nothing else. Returns what the cache said of the group."""
    log = build / "cache.log"
    for output in (HEADER, GROUP):
        log.unlink(missing_ok=True)
        command = subprocess.check_output(["ninja", "-t", "commands", "-s", output], cwd=build, text=True)
        (build / output).parent.mkdir(parents=True, exist_ok=True)
        subprocess.run(command, shell=True, cwd=build, env=os.environ | {"CCACHE_STATSLOG": str(log)}, check=True)
    return log.read_text(encoding="utf-8").splitlines()


@pytest.mark.full
def test_clones_share_the_compiler_cache(tmp_path, monkeypatch):
    one, other = tmp_path / "one", tmp_path / "other"
    monkeypatch.setenv("CCACHE_DIR", str(tmp_path / "cache"))
    first, second = configured(one, "One."), configured(other, "Another.")

    known = new_files.commands(one, first)
    members = [name for line in (first / "unity/sources.txt").read_text().splitlines() for name in line.split(";")[1:]]
    assert str(one / "tests/unit/consensus/raft/known_bugs_test.cc") in members
    assert [name for name in members if name not in known] == []

    assert "cache_miss" in compile_base(first)
    assert "direct_cache_hit" in compile_base(second)
    assert bytes(one) not in (second / HEADER).read_bytes(), "the precompiled header would be of no use once the first clone is gone"
