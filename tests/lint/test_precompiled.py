"""The build's precompiled headers, in a project of one file."""

import os
import shutil
import subprocess

from tests.harness import ROOT

PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(sample CXX)
include(cmake/kraken.cmake)
add_executable(sample main.cc)
target_link_libraries(sample PRIVATE kraken_options)
kraken_set_code(sample product)
include(cmake/precompiled.cmake)
"""


def test_a_build_follows_a_package_upgrade(tmp_path):
    shutil.copytree(ROOT / "cmake", tmp_path / "cmake")
    shutil.copy(ROOT / "CMakePresets.json", tmp_path)
    (tmp_path / "CMakeLists.txt").write_text(PROJECT)
    (tmp_path / "cmake/precompiled.h").write_text("#include <package.h>\n")
    (tmp_path / "main.cc").write_text("int main() { return kVersion; }\n")
    header = tmp_path / "include/package.h"
    header.parent.mkdir()
    environment = {**os.environ, "CPLUS_INCLUDE_PATH": str(header.parent), "CCACHE_DIR": str(tmp_path / "ccache")}

    for version in (9, 10, 11):  # the size changes, and then only the content
        header.write_text(f"constexpr int kVersion = {version};\n")
        os.utime(header, (version, version))  # an installed file has the date of its package
        for step in (["--preset", "quick"], ["--build", "build/release", "--target", "sample"]):
            subprocess.run(["cmake", *step], cwd=tmp_path, env=environment, check=True)
        assert subprocess.run([tmp_path / "build/release/sample"], check=False).returncode == version
