"""docs/reference/http-api.md lists exactly the routes that nodes and agents serve, with their ports and permissions."""

import itertools

from tests.support.harness import ROOT
from tests.support.harness.routes import routes_of

PAGE = ROOT / "docs/reference/http-api.md"


def documented_routes():
    section = PAGE.read_text(encoding="utf-8").split("\n## Routes\n")[1].split("\n## ")[0]
    routes = set()
    for row in section.splitlines():
        if not row.startswith("|") or row.startswith(("| Methods", "|---")):
            continue
        methods, paths, ports, (permission,) = (cell.strip().replace("`", "").split(", ") for cell in row.split("|")[1:5])
        routes.update(itertools.product(map(int, ports), methods, paths, [permission]))
    return routes


def test_the_reference_has_the_routes_of_the_binary(kraken):
    served = {(route.port, route.method, route.path, route.permission) for route in routes_of(kraken)}
    assert sorted(served - documented_routes()) == [], "not documented"
    assert sorted(documented_routes() - served) == [], "not served"
