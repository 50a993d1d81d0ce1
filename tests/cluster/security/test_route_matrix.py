"""Every route in the source's route tables, on every node and agent port, against every kind of identity."""

import re
import ssl
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.cluster.security.site import REMOTE, Issuer, Site, from_address, send
from tests.docs.route_tables import AGENT_PORTS, NODE_PORTS, read_servers, read_sources
from tests.harness.access import HASH, basic, bearer

BALANCED_PORTS = {"proxy": 5000, "tracker": 5003}

PUBLIC = {"none"}
NAMED = PUBLIC | {"token", "authenticated", "monitor"}
READER = NAMED | {"list", "pull"}
OWNER = READER | {"push", "overwrite", "delete"}
EVERYTHING = OWNER | {"agent", "team admin", "admin"}


@dataclass
class Identity:
    permissions: set[str]  # on team-a/app
    denial: int
    headers: dict[str, str] = field(default_factory=dict)
    tls: ssl.SSLContext | None = None


def undeclared_routes(sources: dict[str, str]) -> list[tuple[str, str, str]]:
    servers = read_servers(sources).items()
    return [(name, *route) for name, server in servers for route, need in server.routes.items() if need not in EVERYTHING or not server.checks_permissions]


def target_of(pattern: str) -> str:
    """Only the repository is valid, so a handler that is reached has nothing to act on."""
    values = {"name...": "team-a/app", "ns": "team-a%2Fapp", "repository": "team-a%2Fapp", "tag": "team-a%2Fapp:-", "tag...": "team-a/app:-"}
    values |= {"prefix": "team-a", "type": "models", "model...": "app", "other...": "whoami-v2", "namespace": values["ns"]}
    return re.sub(r"<(.+?)>", lambda capture: values.get(capture[1], "-"), pattern) + "?dry_run=true&runtime=none"


def identities(site: Site, directory: Path) -> dict[str, Identity]:
    with open(f"{site.folder}/users", "a", encoding="utf-8") as users:
        users.write(f"admin:{HASH}\n")
    issuer = Issuer("https://gitlab.com", str(directory))
    site.configure("access", issuers=[{"issuer": issuer.name, "audience": "registry", "jwks": str(issuer.jwks)}])
    site.must("grant", f"user:{issuer.name}/acme/*", "push", "team-a/**")
    site.must("grant", f"user:{issuer.name}/root", "admin,overwrite,delete", "**")
    limited = issuer.sign(sub="root", access=[{"type": "repository", "name": "team-a/app", "actions": ["pull"]}])
    site.must("cert", "revoke", f"{site.pki}/ci/client.cert")
    site.must("cert", "ca", "--dir", f"{directory}/other")

    def certificate(role: str, label: str, pki: str = site.pki) -> ssl.SSLContext:
        site.must("cert", "issue", role, "--dir", pki, "--label", label, "--host", "192.0.2.9")
        context = ssl.create_default_context(cafile=site.ca)
        context.load_cert_chain(f"{pki}/{label}/{role}.crt", f"{pki}/{label}/{role}.key")
        return context

    return {
        "anonymous": Identity(PUBLIC, 401),
        "anonymous, claiming to be a node": Identity(PUBLIC, 401, {"Kraken-Subject": "node"}),
        "anonymous token": Identity(PUBLIC | {"token"}, 401, bearer(site.node, "")),
        "forged token": Identity(PUBLIC, 401, {"Authorization": f"Bearer {limited[:-8]}AAAAAAAA"}),
        "owner": Identity(OWNER, 403, basic("alice")),
        "another team": Identity(NAMED, 403, basic("bob")),
        "administrator's password": Identity(EVERYTHING, 403, basic("admin")),
        "administrator's certificate": Identity(EVERYTHING, 403, tls=site.admin),
        "administrator's pull token": Identity(READER - {"monitor"}, 401, bearer(site.node, "admin", "repository:team-a/app:pull")),
        "issuer's pull token as a password": Identity(READER - {"monitor"}, 401, basic("job", limited)),
        "CI job": Identity(READER | {"push"}, 403, {"Authorization": "Bearer " + issuer.sign(sub="acme/app")}),
        "stranger's CI job": Identity(PUBLIC | {"token"}, 403, {"Authorization": "Bearer " + issuer.sign(sub="other/app")}),
        "agent": Identity(READER | {"agent"}, 403, tls=certificate("agent", "neighbor")),
        "node": Identity(EVERYTHING, 403, tls=site.context_of(site.node)),
        "removed node": Identity(PUBLIC, 401, tls=certificate("node", "removed")),
        "node of another CA": Identity(PUBLIC, 401, tls=certificate("node", "origin0", f"{directory}/other")),
        "revoked certificate": Identity(PUBLIC, 401, tls=site.ci),
    }


def test_every_route_declares_a_permission() -> None:
    sources = read_sources()
    assert undeclared_routes(sources) == []
    path = "src/node/listeners.cc"
    sources[path] = sources[path].replace("return router;", 'router.add(kGet, "/new", handler); return router;')
    assert undeclared_routes(sources) == [("admin", "GET", "/new")]


@pytest.mark.cluster(agents=2)
def test_every_identity_on_every_route(site: Site, tmp_path: Path) -> None:
    servers = read_servers(read_sources())
    assert servers.keys() == NODE_PORTS.keys() | AGENT_PORTS.keys()
    host_agent, user_agent = site.agents
    runs = [
        (host_agent, "loopback", Identity(EVERYTHING, 401), {}),
        (host_agent, "trusted network", Identity(EVERYTHING, 401), from_address("198.51.100.7")),
        (host_agent, "forged hop", Identity(PUBLIC, 401), from_address("198.51.100.7, 192.0.2.1")),
        (user_agent, "loopback", Identity(PUBLIC | {"monitor"}, 401), {}),
        (user_agent, "owner on loopback", Identity(OWNER, 403, basic("alice")), {}),
        (user_agent, "its own certificate", Identity(EVERYTHING, 401, tls=site.context_of(user_agent)), REMOTE),
    ]
    for name, identity in identities(site, tmp_path).items():
        runs += [(site.node, name, identity, {}), (host_agent, name, identity, REMOTE)]

    wrong, count = [], 0
    for process, name, identity, origin in runs:
        source = "127.0.0.1" if process.role == "node" else None  # exempt from client certificates, so only permissions decide
        for server, port in AGENT_PORTS.items() if process.role == "agent" else [*NODE_PORTS.items(), *BALANCED_PORTS.items()]:
            connection = site.connect(identity.tls or site.no_certificate, port, process, source)
            for (method, pattern), need in servers[server].routes.items():
                if connection.sock is None and name == "node of another CA":  # a failed verification is good for one request
                    connection = site.connect(identity.tls, port, process, source)
                answer = send(connection, method, target_of(pattern), identity.headers | origin)
                count += 1
                if answer.status in (401, 403, 429) if need in identity.permissions else answer.status != identity.denial:
                    wrong.append(f"{name}: {method} {process.name}:{port}{pattern} needs {need}: {answer}")
            connection.close()
    assert not wrong, "\n".join(wrong)
    assert count > 3000
