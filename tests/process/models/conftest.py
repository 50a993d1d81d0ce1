from collections.abc import Iterator

import pytest

from tests.process.models.site import Site


@pytest.fixture(scope="module")
def site(kraken: str) -> Iterator[Site]:
    with Site(kraken, agents=3) as cluster:
        yield cluster.start()
