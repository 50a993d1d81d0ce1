"""Fixtures for all Python tests. The options that they read are defined in tests/support/harness/plugin.py."""

import contextlib
import os
import subprocess
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.harness import ROOT, Cluster, Production
from tests.support.harness.cluster import SANITIZED
from tests.support.harness.plugin import FAILED
from tests.support.harness.pool import Pool
from tests.support.harness.prerequisites import MissingPrerequisite
from tests.support.harness.tools import Tools

Cluster.shards = 8  # a test that depends on the number passes its own


@pytest.fixture(scope="session")
def build(pytestconfig: pytest.Config) -> Path:
    """The CMake build directory."""
    return Path(pytestconfig.option.build).resolve()


@pytest.fixture(scope="session")
def tools(pytestconfig: pytest.Config, build: Path) -> Tools:
    """The shims and helper programs in the build directory."""
    return Tools(build, pytestconfig.option.kraken)


@pytest.fixture(scope="session", autouse=True)
def remote_commands(tools: Tools) -> None:
    """The quickstart's build and the sanitizers' have no shim, and there commands connect from 127.0.0.1."""
    with contextlib.suppress(MissingPrerequisite):
        Cluster.client_shim = "" if SANITIZED else tools.remote_client


@pytest.fixture(scope="session")
def kraken(tools: Tools) -> str:
    """The absolute path of the binary under test."""
    if not os.path.exists(tools.kraken):
        pytest.fail(f"{tools.kraken} does not exist; build it, or pass --build or --kraken", pytrace=False)
    return tools.kraken


@pytest.fixture(scope="session")
def update(pytestconfig: pytest.Config) -> bool:
    """Whether to rewrite generated files."""
    return pytestconfig.option.update


@pytest.fixture(scope="session")
def pool(kraken: str) -> Iterator[Pool]:
    with contextlib.closing(Pool(kraken)) as clusters:
        yield clusters


@pytest.fixture
def team(request: pytest.FixtureRequest) -> str:
    """A name of the test's own, as a repository prefix and a seed for content on a shared cluster."""
    return f"team-{zlib.crc32(request.node.nodeid.encode()):08x}"


@pytest.fixture
def cluster(request: pytest.FixtureRequest, kraken: str, pool: Pool) -> Iterator[Cluster]:
    """A running cluster in the production profile: the default for new process tests. Takes options from the `cluster` marker."""
    marker = request.node.get_closest_marker("cluster")
    if shared := request.node.get_closest_marker("shared"):
        assert not marker, "a shared cluster takes no options"
        profile = request.getfixturevalue("profile") if "profile" in request.fixturenames else shared.kwargs.get("profile", Production)
        yield pool.take(profile)
        pool.give_back(profile, request.node.stash.get(FAILED, False))
        return
    production = Production(kraken, **(marker.kwargs if marker else {}))
    failed = True
    try:
        yield production.start()
        failed = request.node.stash.get(FAILED, False)
    finally:
        production.close(failed)


@pytest.fixture(params=[Cluster, Production], ids=["plain", "production"])
def profile(request: pytest.FixtureRequest) -> type[Cluster]:
    """Runs the test once with each cluster class."""
    return request.param


@pytest.fixture(scope="session")
def moto() -> None:
    """Installs the S3 mock, which can take minutes, before the test's own deadlines begin."""
    subprocess.run([sys.executable, "-c", "import s3_server"], cwd=ROOT / "tests/unit/storage/backend", check=True)
