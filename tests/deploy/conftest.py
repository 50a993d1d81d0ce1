import os
import shutil
import subprocess

import pytest

from tests.deploy.sandbox import Sandbox
from tests.support.harness import ROOT


def package(kind, build, directory):
    environment = {**os.environ, "DEB_BUILD_OPTIONS": "noautodbgsym", "DPKG_DEB_COMPRESSOR_TYPE": "gzip"}
    subprocess.run(["make", "-C", ROOT / "examples/distributed", "images", f"KINDS={kind}", f"PACKAGE_FLAGS=--build {build} --to {directory}"], env=environment, check=True)
    yield next(directory.iterdir())
    shutil.rmtree(directory)


@pytest.fixture(scope="session")
def deb(build, tmp_path_factory):
    yield from package("deb", build, tmp_path_factory.mktemp("deb"))


@pytest.fixture(scope="session")
def image(build, tmp_path_factory):
    yield from package("image", build, tmp_path_factory.mktemp("image"))


@pytest.fixture
def sandbox(kraken):
    with Sandbox(kraken) as made:
        yield made
