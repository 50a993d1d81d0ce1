"""Every route of the binary's table, on every node and agent port, against every kind of identity on another host."""

import json
import re
import ssl
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import quote

import pytest

from tests.process.security.site import REMOTE, Issuer, Site, from_address
from tests.process.teams.site import TeamSite
from tests.support.harness import OCI_MANIFEST, Answer, Process, digest_of, image_manifest
from tests.support.harness.access import HASH, basic, bearer
from tests.support.harness.routes import AGENT_PORTS, Route, routes_of

BALANCED_PORTS = {15000: 5000, 15003: 5003}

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
    is_certified: bool = False


@dataclass
class Target:
    """What the captures of a path are replaced with. By default, a handler that is reached has nothing to act on."""

    repository: str = "team-a/app"
    reference: str = "-"
    digest: str = "-"
    body: bytes | None = None  # of a PUT

    def of(self, route: Route) -> str:
        tag, (prefix, _, model) = f"{self.repository}:{self.reference}", self.repository.partition("/")
        values = {"name...": self.repository, "tag...": tag, "tag": quote(tag, safe=":"), "digest": self.digest, "reference": self.reference}
        values |= dict.fromkeys(("ns", "namespace", "repository"), quote(self.repository, safe=""))
        values |= {"prefix": prefix, "type": "models", "model...": model, "other...": "whoami-v2"}
        values |= {"revision": self.reference.removeprefix("sha256:"), "file": "weights"}
        path = re.sub(r"<(.+?)>", lambda capture: values.get(capture[1], "-"), route.path)
        return f"{path}?{route.query}&dry_run=true&runtime=none"


def try_routes(
    site: Site, process: Process, identity: Identity, origin: dict[str, str], routes: list[Route], target: Target
) -> Iterator[tuple[Route, Answer]]:
    """Sends each route that the process has."""
    for port in sorted({route.port for route in routes if (route.port in AGENT_PORTS) == (process.role == "agent")}):
        connection = None
        for route in (route for route in routes if route.port == port):
            if connection is None or connection.sock is None:  # a certificate that cannot be verified is good for one request
                connection = site.connect(identity.tls or site.no_certificate, port, process)
            body = json.dumps({"digests": [target.digest], "content_max": 1 << 20}) if route.method == "POST" and route.action == "read blob" else target.body if route.method == "PUT" else None
            connection.request(route.method, target.of(route), body, identity.headers | origin)
            try:
                response = connection.getresponse()
            except ConnectionError as error:
                raise AssertionError(f"{process.name} did not answer {route}: {process.log_text()[-3000:]}") from error
            yield route, Answer(response.status, response.headers, response.read())
        assert connection is not None
        connection.close()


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
        "administrator's certificate": Identity(EVERYTHING, 403, tls=site.admin, is_certified=True),
        "administrator's pull token": Identity(READER - {"monitor"}, 401, bearer(site.node, "admin", "repository:team-a/app:pull")),
        "issuer's pull token as a password": Identity(READER - {"monitor"}, 401, basic("job", limited)),
        "CI job": Identity(READER | {"push"}, 403, {"Authorization": "Bearer " + issuer.sign(sub="acme/app")}),
        "stranger's CI job": Identity(PUBLIC | {"token"}, 403, {"Authorization": "Bearer " + issuer.sign(sub="other/app")}),
        "agent": Identity(READER | {"agent"}, 403, tls=certificate("agent", "neighbor"), is_certified=True),
        "node": Identity(EVERYTHING, 403, tls=site.context_of(site.node), is_certified=True),
        "removed node": Identity(PUBLIC, 401, tls=certificate("node", "removed"), is_certified=True),
        "node of another CA": Identity(PUBLIC, 401, tls=certificate("node", "origin0", f"{directory}/other")),
        "revoked certificate": Identity(PUBLIC, 401, tls=site.ci),
    }


@pytest.mark.cluster(agents=2)
def test_every_identity_on_every_route(site: Site, tmp_path: Path) -> None:
    routes = routes_of(site.kraken)
    routes += [replace(route, port=BALANCED_PORTS[route.port]) for route in routes if route.port in BALANCED_PORTS]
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
    site.restart(host_agent)  # It fetches the revocation now. Later, that would end the revoked client's connection.

    wrong, count = [], 0
    for process, name, identity, origin in runs:
        for route, answer in try_routes(site, process, identity, origin, routes, Target()):
            count += 1
            if route.needs_certificate and not identity.is_certified:
                is_right = answer.status == 403 and b"client certificate" in answer.body
            elif route.path == "/unpack/work" and origin and route.permission in identity.permissions:
                is_right = answer.status == 403 and b"on the agent's host" in answer.body
            elif route.permission in identity.permissions:
                is_right = answer.status not in (401, 403, 429) and not is_unserved(answer)
            else:
                is_right = answer.status == identity.denial
            if not is_right:
                wrong.append(f"{name}: {process.name}: {route}: {answer}")
    assert not wrong, "\n".join(wrong)
    assert count > 3000


def is_unserved(answer: Answer) -> bool:
    return answer.body.startswith(b"404 page not found") or b"no such endpoint" in answer.body or (answer.status == 405 and "Allow" in answer.headers)


class MarkedImage:
    """Its manifest, its configuration and its layer, which is also a model's file, each contain `mark`."""

    def __init__(self, mark: bytes) -> None:
        self.mark, self.layer, self.config = mark, mark * 10, json.dumps({"config": {"Env": [mark.decode()]}}).encode()
        manifest = json.loads(image_manifest((digest_of(self.config), len(self.config)), [(digest_of(self.layer), len(self.layer))]))
        manifest["layers"][0] |= {"mediaType": "application/octet-stream", "annotations": {"org.opencontainers.image.title": "weights"}}
        self.manifest = json.dumps(manifest | {"annotations": {"mark": mark.decode()}}).encode()

    def push(self, site: TeamSite, repository: str) -> None:
        assert [site.upload(basic("alice"), repository, blob).status for blob in (self.config, self.layer)] == [201, 201]
        assert site.ask(site.node, "PUT", f"/v2/{repository}/manifests/main", basic("alice") | {"Content-Type": OCI_MANIFEST}, self.manifest).status == 201


def test_no_route_opens_a_blocked_image_a_private_image_or_a_full_quota(kraken: str, tmp_path: Path) -> None:
    routes = [route for route in routes_of(kraken) if "<" in route.path]  # the others can name no image
    with TeamSite(kraken) as site:
        upstream = site.add_private_registry("Basic")
        (agent,) = site.start().agents
        everybody = identities(site, tmp_path)
        node = everybody["node"]

        def revealing(identity: Identity, mark: bytes, targets: list[Target], chosen: list[Route]) -> set[Route]:
            tries = (try_routes(site, process, identity, REMOTE, chosen, target) for process in (site.node, agent) for target in targets)
            return {route for answers in tries for route, answer in answers if mark in answer.body}

        blocked, private = MarkedImage(b"<blocked>"), MarkedImage(b"<private>")
        blocked.push(site, "team-a/app")
        in_team = [Target("team-a/app", "main", digest_of(blocked.layer)), Target("team-a/app", digest_of(blocked.manifest), digest_of(blocked.manifest))]
        reads = [route for route in routes if route.action.startswith("read")]
        before = revealing(node, blocked.mark, in_team, reads)
        assert len(before) >= 15 and {route.port for route in before} == {route.port for route in reads}, "the targets must reach the image"
        for content in (blocked.manifest, blocked.config, blocked.layer):
            site.must("block", digest_of(content), "--reason", "a test")

        manifest = upstream.image("red", [private.layer], config=private.config)
        cached = f"ns--{upstream.address.replace(':', '-')}/red/app"
        at_upstream = [Target(cached, "red", digest_of(private.layer)), Target(cached, manifest, digest_of(private.config))]
        for path in ("manifests/red", f"blobs/{digest_of(private.layer)}", f"blobs/{digest_of(private.config)}"):
            assert site.ask(agent, "GET", f"/v2/red/app/{path}?ns={upstream.address}", upstream.login("red")).status == 200

        deleted = MarkedImage(b"<deleted>")
        deleted.push(site, "team-a/full")
        assert site.ask(site.node, "DELETE", f"/v2/team-a/full/manifests/{digest_of(deleted.manifest)}", basic("alice")).status == 202
        MarkedImage(b"<stored>").push(site, "team-a/full")
        site.must("quota", "set", "team-a/full", "500B")
        full = Target("team-a/full", "new", digest_of(deleted.manifest), deleted.manifest)
        adding = [route for route in routes if route.action in ("start upload", "put manifest")]
        assert len(adding) >= 6

        for chosen in ([route for route in routes if route.method != "DELETE"], [route for route in routes if route.method == "DELETE"]):
            for name, identity in everybody.items():
                # Repair copies files between nodes, whatever they hold.
                is_admin = "admin" in identity.permissions
                tried = [route for route in chosen if not (is_admin and route.action == "coordinate")]
                assert revealing(identity, blocked.mark, in_team, tried) == set(), name
                if identity is not node:  # and administrators may read an agent's cache, for repair
                    by_name = [route for route in tried if not (is_admin and route.port in AGENT_PORTS and route.permission == "admin")]
                    assert revealing(identity, private.mark, at_upstream, by_name) == set(), name
                for route, answer in try_routes(site, site.node, identity, {}, [route for route in adding if route in chosen], full):
                    is_allowed = route.permission in identity.permissions and (identity.is_certified or not route.needs_certificate)
                    assert answer.status in (401, 403) and (b"quota exceeded" in answer.body) == is_allowed, (name, route, answer)
