"""docs/reference/http-api.md lists exactly the routes that nodes and agents serve, with their ports and permissions."""

import itertools

import pytest

from tests.docs.route_tables import AGENT_PORTS, NODE_PORTS, ROOT, Unsupported, read_servers, read_sources

PAGE = ROOT / "docs/reference/http-api.md"


@pytest.fixture(scope="module")
def sources():
    return read_sources()


def served_routes(sources):
    """A set of (port, method, path, permission), without the trailing-slash aliases of registry paths."""
    return {
        ((NODE_PORTS | AGENT_PORTS)[name], method, path.rstrip("/") if path.startswith("/v2") else path, permission if server.checks_permissions else "none")
        for name, server in read_servers(sources).items()
        for (method, path), permission in server.routes.items()
    }


def documented_routes():
    section = PAGE.read_text(encoding="utf-8").split("\n## Routes\n")[1].split("\n## ")[0]
    routes = set()
    for row in section.splitlines():
        if not row.startswith("|") or row.startswith(("| Methods", "|---")):
            continue
        methods, paths, ports, (permission,) = (cell.strip().replace("`", "").split(", ") for cell in row.split("|")[1:5])
        routes.update(itertools.product(map(int, ports), methods, paths, [permission]))
    return routes


def with_admin_statement(sources, statement):
    path, anchor = "src/node/listeners.cc", "return router;"
    assert sources[path].count(anchor) == 1
    return sources | {path: sources[path].replace(anchor, f"{statement} {anchor}")}


def test_every_served_route_is_documented(sources):
    assert sorted(served_routes(sources) - documented_routes()) == []


def test_every_documented_route_is_served(sources):
    assert sorted(documented_routes() - served_routes(sources)) == []


def test_a_new_route_is_detected(sources):
    changed = with_admin_statement(sources, 'router.add(http::Method::kPut, "/new", http::Need::a_name(), handler);')
    assert served_routes(changed) - served_routes(sources) == {(14002, "PUT", "/new", "authenticated")}


@pytest.mark.parametrize(
    "statement",
    [
        pytest.param("router.add(kGet, kPathFromElsewhere, Need::a_node(), handler);", id="path"),
        pytest.param('router.add(method(), "/new", Need::a_node(), handler);', id="method"),
        pytest.param('router.add(kGet, "/new", Need::something_new(), handler);', id="permission"),
        pytest.param('if (enabled) router.add(kGet, "/new", Need::a_node(), handler);', id="condition"),
        pytest.param("for (const auto& path : paths) router.add(kGet, path, Need::a_node(), handler);", id="loop"),
        pytest.param("if (disabled) { return {}; }", id="early_return"),
        pytest.param("plugin.install(router);", id="function"),
        pytest.param("auto& alias = router;", id="alias"),
    ],
)
def test_a_registration_that_is_not_understood_fails(sources, statement):
    with pytest.raises(Unsupported):
        read_servers(with_admin_statement(sources, statement))


@pytest.mark.parametrize("code", ["void add_routes(http::Router& router) {}", "auto server = std::make_unique<http::Server>();"], ids=["routes", "server"])
def test_code_outside_the_entry_points_fails(sources, code):
    with pytest.raises(Unsupported, match="src/extra.cc"):
        read_servers(sources | {"src/extra.cc": f"namespace kraken::extra {{\n{code}\n}}"})
