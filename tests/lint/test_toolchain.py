"""The scripts use the host's GCC, CMake and Python if those are new enough, and otherwise install them."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.harness import ROOT, require_program

OLD = {"gcc": "echo 12.2.0", "g++": "echo 12.2.0", "cmake": "echo cmake version 3.25.1", "python3": "exit 1"}
NEW = {"gcc": "echo 16.1.0", "g++": "echo 16.1.0", "cmake": "echo cmake version 4.10.0", "python3": f'exec {sys.executable} "$@"'}
# It needs libstdc++ and libgcc_s from GCC 13 or later, and two libraries that conda-forge's GCC would bring its own copies of.
PROGRAM = """#include <print>
#include <zlib.h>
#include <zstd.h>
int main() { std::println("{} {} {}", __GNUC__, zlibVersion(), ZSTD_versionString()); }
"""


def run_on_host(directory: Path, programs: dict[str, str], script: str) -> subprocess.CompletedProcess[str]:
    """Runs the script in a new checkout, on a Debian host whose PATH begins with the given shell programs."""
    shutil.copytree(ROOT / "scripts", directory / "scripts")
    shutil.copy(ROOT / ".python-version", directory)
    (directory / "host").mkdir()
    for name, body in programs.items():
        (directory / "host" / name).write_text(f"#!/bin/sh\n{body}\n")
        (directory / "host" / name).chmod(0o755)
    environment = {**os.environ, "PATH": f"{directory}/host:/usr/bin:/bin"}
    return subprocess.run(["bash", "-c", f"source scripts/lib.sh\n{script}"], cwd=directory, env=environment, capture_output=True, text=True, check=False)


def test_tools_that_are_new_enough_are_used(tmp_path: Path) -> None:
    result = run_on_host(tmp_path, NEW | {"micromamba": "exit 1"}, "use_toolchain; command -v g++ cmake")
    assert result.stdout.split() == [f"{tmp_path}/host/g++", f"{tmp_path}/host/cmake"], result.stderr


def test_without_micromamba_the_error_names_only_what_is_missing(tmp_path: Path) -> None:
    hide_micromamba = 'command() { [ "$2" != micromamba ] && builtin command "$@"; }'
    result = run_on_host(tmp_path, OLD | {"python3": NEW["python3"]}, f"{hide_micromamba}; use_toolchain")
    assert result.returncode == 1
    assert "lacks GCC 16 (as gcc and g++), CMake 4.4.\n" in result.stderr


def test_a_failed_download_stops_the_script(tmp_path: Path) -> None:
    result = run_on_host(tmp_path, OLD | {"micromamba": "exit 1"}, "use_toolchain")
    assert result.returncode == 1
    assert f"micromamba could not install into {tmp_path}/build/toolchain/gcc" in result.stderr


def test_a_change_of_compiler_keeps_the_presets_variables(tmp_path: Path) -> None:
    preset = {"name": "release", "binaryDir": "build/release", "cacheVariables": {"CMAKE_CXX_COMPILER": "$env{COMPILER}", "CMAKE_BUILD_TYPE": "Release"}}
    (tmp_path / "CMakePresets.json").write_text(json.dumps({"version": 5, "configurePresets": [preset]}))
    (tmp_path / "CMakeLists.txt").write_text("cmake_minimum_required(VERSION 4.4)\nproject(sample CXX)\n")
    real = {name: f'exec {require_program(name)} "$@"' for name in ("gcc", "g++", "cmake")}
    result = run_on_host(tmp_path, NEW | real | {"former": real["g++"]}, "COMPILER=former configure release; COMPILER=g++ configure release")
    assert result.returncode == 0, result.stderr
    assert "CMAKE_BUILD_TYPE:STRING=Release" in (tmp_path / "build/release/CMakeCache.txt").read_text()


@pytest.mark.long
def test_tools_from_conda_forge_build_with_debians_libraries(tmp_path: Path) -> None:
    (tmp_path / "main.cc").write_text(PROGRAM)
    script = """(use_toolchain) # as in a phase
        g++ -std=c++23 -fuse-ld=mold main.cc -lz -lzstd
        ./a.out; ctest --version; (cd / && python3 --version); ldd a.out"""
    result = run_on_host(tmp_path, OLD | {"micromamba": f'exec {require_program("micromamba")} "$@"'}, script)
    assert result.returncode == 0, result.stderr
    zlib, zstd = subprocess.check_output(["pkg-config", "--modversion", "zlib", "libzstd"], text=True).split()
    assert result.stdout.startswith(f"16 {zlib} {zstd}\nctest version 4.4.")
    assert "Python 3.15." in result.stdout
    assert {line.split()[0] for line in result.stdout.splitlines() if str(tmp_path) in line} == {"libstdc++.so.6", "libgcc_s.so.1"}
    shutil.rmtree(tmp_path / "build")
