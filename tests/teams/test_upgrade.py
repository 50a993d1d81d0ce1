"""An upgrade gives nobody a new permission."""

import pytest

from tests.harness.production import ADMIN_RULE, RULES
from tests.harness.released import released_binary
from tests.teams.site import Image, TeamSite
from tests.teams.test_teams import ALICE


@pytest.mark.parametrize(("release", "is_admin"), [("a5d0580", False), ("97493ef", True)])
def test_admin_on_a_pattern_keeps_its_meaning(kraken, tmp_path, release, is_admin):
    with TeamSite(released_binary(str(tmp_path), release), agents=0) as site:
        site.configure("access", rules=[ADMIN_RULE, *RULES, {"repositories": ["team-a/**"], "to": ["user:bob"], "may": ["admin"]}])
        assert site.start().push(ALICE, "team-a/app", "v1", Image(1)).status == 201
        site.upgrade(kraken)
        site.restart(site.node)

        def check(expected):
            assert site.run_as("bob", "preheat start team-a/app:v1").returncode == 0
            assert (site.run_as("bob", "grant anyone pull team-a/**").returncode == 0) == expected
            sentence = "makes a team administrator\n" if expected else "allows only preheating"
            assert sentence in site.cli("status").stdout and sentence in site.cli("config", "check", site.node.config).stderr

        check(is_admin)
        site.configure("access", pattern_admin="team")
        check(True)
