"""A build directory after packages have changed, in a project of one file."""

import os
import shutil
import subprocess

from tests.support.harness import ROOT

PROJECT = """
cmake_minimum_required(VERSION 3.25...4.4)
project(sample CXX)
include(cmake/kraken.cmake)
add_executable(sample main.cc)
target_link_libraries(sample PRIVATE kraken_options)
kraken_set_code(sample product)
include(cmake/precompiled.cmake)
"""


def write_project(directory, text):
    shutil.copytree(ROOT / "cmake", directory / "cmake")
    shutil.copy(ROOT / "CMakePresets.json", directory)
    (directory / "CMakeLists.txt").write_text(text)


def test_the_release_does_not_use_the_archiver_that_the_quickstart_found(tmp_path):
    write_project(tmp_path, PROJECT.partition("add_executable")[0] + "add_library(sample STATIC sample.cc)\ntarget_compile_options(sample PRIVATE -flto=thin)\n")
    (tmp_path / "sample.cc").write_text("int sample(int* p) { return *p; }\n")
    too_old = ["-DCMAKE_AR=/bin/false", "-DCMAKE_RANLIB=/bin/false"]
    for step in (["--preset", "quick", *too_old], ["--preset", "release"], ["--build", "build/release", "--target", "sample"]):
        subprocess.run(["cmake", *step], cwd=tmp_path, check=True)
    assert "sample" in subprocess.check_output(["llvm-nm-19", tmp_path / "build/release/libsample.a"], text=True)


def test_a_build_follows_a_package_upgrade(tmp_path):
    write_project(tmp_path, PROJECT)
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
