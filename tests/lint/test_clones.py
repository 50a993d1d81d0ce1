#!/usr/bin/env python3
"""Two clones of the tree write the same for the compiler cache to hash, and clang-tidy finds the files that they compile as one."""

import shutil
import subprocess
import tempfile
from pathlib import Path

import new_files

ROOT = Path(__file__).resolve().parents[2]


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


def written(build: Path, pattern: str) -> dict[Path, str]:
    return {path.relative_to(build): path.read_text(encoding="utf-8") for path in build.glob(pattern)}


with tempfile.TemporaryDirectory() as folder:
    one, other = (Path(folder).resolve() / name for name in ("one", "other"))
    builds = configured(one, "One."), configured(other, "Another.")
    for pattern in ("together/**/*.cc", "CMakeFiles/*/*.pch.sum"):
        assert written(builds[0], pattern), pattern
        assert written(builds[0], pattern) == written(builds[1], pattern), pattern

    known = new_files.commands(one, builds[0])
    members = [line.split('"')[1] for text in written(builds[0], "together/**/*.cc").values() for line in text.splitlines()]
    assert "tests/unit/consensus/raft/known_bugs_test.cc" in members
    assert [name for name in members if str(one / name) not in known] == []
