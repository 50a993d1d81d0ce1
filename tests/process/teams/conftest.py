import pytest

from tests.process.teams.site import TeamSite


@pytest.fixture
def site(request, kraken):
    """Not started yet."""
    marker = request.node.get_closest_marker("cluster")
    with TeamSite(kraken, **(marker.kwargs if marker else {})) as cluster:
        yield cluster
