from collections.abc import Iterator

import pytest

from tests.process.security.site import Site


@pytest.fixture
def site(request: pytest.FixtureRequest, kraken: str) -> Iterator[Site]:
    """One node and one agent, unless the `cluster` marker says otherwise."""
    marker = request.node.get_closest_marker("cluster")
    with Site(kraken, **(marker.kwargs if marker else {})) as cluster:
        yield cluster.start()
