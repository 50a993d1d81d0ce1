"""Passwords, OIDC, isolation between teams, and limits on what a client can cost."""

import hashlib
import json
import select
import ssl
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import pytest

from tests.process.security.site import Issuer, Site, from_address, send
from tests.support.harness import Answer, MockServer, Production, digest_of, wait_for
from tests.support.harness.access import basic, bearer
from tests.support.harness.upstream import certificate


def get(cluster: Production, target: str, headers: dict[str, str] | None = None) -> Answer:
    """Without a client certificate."""
    return cluster.nodes[0].registry("GET", target, headers=headers, tls=cluster.no_certificate)


@pytest.mark.cluster(agents=0)
def test_simultaneous_guesses_throttle_only_their_address(site: Site) -> None:
    connections = [site.connect(site.no_certificate) for _ in range(50)]
    assert site.get("/v2/", basic("alice") | from_address("192.0.2.1")).status == 200
    for i, connection in enumerate(connections):
        connection.request("GET", "/v2/", headers=basic(f"user{i}") | from_address(f"10.0.0.{i}, 192.0.2.1"))
    assert sorted(connection.getresponse().status for connection in connections) == [401] * 30 + [429] * 20
    assert [site.get("/v2/", basic("alice") | from_address(f"192.0.2.{i}")).status for i in (1, 2)] == [429, 200]


@pytest.mark.sanitized
@pytest.mark.cluster(agents=0)
def test_kubernetes_discovery_scopes_and_removal(site: Site, tmp_path: Path) -> None:
    class ApiServer(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            discovery = json.dumps({"issuer": issuer.name, "jwks_uri": f"{issuer.name}/keys"})
            body = {"/.well-known/openid-configuration": discovery, "/keys": issuer.jwks.read_text()}[self.path].encode()
            self.send_response(200 if self.headers["Authorization"] == "Bearer account" else 403)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    host = f"{site.subnet.prefix}.210"
    pem = certificate(str(tmp_path), "api", host, days=1)
    server, context = MockServer((host, 0), ApiServer), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{pem}.crt", f"{pem}.key")
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    site.cleanup.callback(server.shutdown)
    issuer = Issuer(f"https://{host}:{server.server_port}", str(tmp_path))
    (tmp_path / "token").write_text("account\n")
    settings = {"ca": f"{pem}.crt", "token_file": f"{tmp_path}/token", "claims": {"/kubernetes.io/namespace": "ci"}}
    site.configure("access", issuers=[{"issuer": issuer.name, "audience": "registry", **settings}])
    site.must("grant", f"user:{issuer.name}/*", "push", "**")

    ours, theirs = ({"kubernetes.io": {"namespace": name}} for name in ("ci", "other"))
    whole = basic("job", issuer.sign(**ours))
    limited = basic("job", issuer.sign(**ours, access=[{"type": "repository", "name": "ci/app", "actions": ["pull", "push"]}]))
    assert site.get("/v2/", basic("job", issuer.sign(**theirs))).status == 401
    _, (layer,) = site.node.push_image("team-a/app", "v1", [b"private"])
    for login, status, catalog in ((limited, 202, []), (whole, 201, ["team-a/app"])):
        for headers in (login, bearer(site.node, login, "registry:catalog:*")):
            assert site.get("/v2/_catalog", headers).json()["repositories"] == catalog
        assert site.node.registry("POST", f"/v2/ci/app/blobs/uploads/?from=team-a/app&mount={layer}", headers=login).status == status

    logins = [{"Authorization": "Bearer " + issuer.sign(**ours)}, bearer(site.node, whole)]
    assert [site.get("/v2/", login).status for login in logins] == [200, 200]
    site.configure("access", issuers=[])
    assert [site.get("/v2/", login).status for login in logins] == [401, 401]


@pytest.mark.shared
def test_uploads_and_digests_belong_to_their_team(cluster: Production, team: str) -> None:
    node, first, second = cluster.nodes[0], f"{team} x".encode(), f"{team} y".encode()
    sha512 = "sha512:" + hashlib.sha512(first).hexdigest()
    absent = get(cluster, f"/digests/{sha512}", basic("bob"))
    assert node.registry("POST", f"/v2/team-a/{team}/blobs/uploads/?digest={sha512}", body=first).status == 201
    assert get(cluster, f"/digests/{sha512}", basic("bob")).body == absent.body
    assert get(cluster, f"/digests/{sha512}", basic("alice")).status == 200

    upload = node.registry("POST", f"/v2/team-a/{team}/blobs/uploads/").headers["Docker-Upload-UUID"]
    for method in ("PATCH", "PUT"):
        for user, owner, status in (("bob", "b", 404), ("alice", "a", 200)):
            target = f"/namespace/team-{owner}%2F{team}/blobs/{digest_of(second)}/uploads/{upload}"
            assert node.origin(method, target, body=second, headers=basic(user) | {"Content-Range": f"0-{len(second)}"}).status == status


@pytest.mark.cluster(agents=0)
def test_buffered_bodies_share_one_budget(site: Site) -> None:
    def put(body: bytes) -> int:
        return site.node.registry("PUT", "/v2/team-a/app/manifests/v1", body=body).status

    connections = [site.connect(site.ci) for _ in range(20)]
    for connection in connections:
        assert send(connection, "GET", "/v2/").status == 200  # also reads the session ticket
        connection.request("PUT", "/v2/team-a/app/manifests/v1", headers={"Content-Length": str(4 << 20)})
    assert put(b" " * (4 << 20)) == 400, "announced bytes cost nothing"
    for connection in connections[:3]:
        connection.send(b" " * (3 << 20))
    sockets = [connection.sock for connection in connections[:3]]
    answered, _, _ = select.select(sockets, [], [], 30)
    assert answered[0].recv(12) == b"HTTP/1.1 429"
    site.node.push_image("team-a/app", "small", [b"layer"])
    for connection in connections:
        connection.close()
    wait_for(lambda: put(b" " * (4 << 20)) == 400, 20, "the budget is released")

    expands = b'{"schemaVersion": 2, "other": [' + b"{}," * 1_300_000 + b"{}]}"
    digest = site.node.push_blob("team-a/app", expands)
    before = site.node.resident_bytes(peak=True)
    assert put(expands) == 413
    site.node.put_tag("team-a/app:blob", digest)  # parses the blob, to see whether it is a manifest
    assert site.node.registry("POST", "/registry/notifications", body=expands).status == 413
    assert site.node.resident_bytes(peak=True) - before < 40 << 20


@pytest.mark.shared
def test_client_text_stays_text(cluster: Production) -> None:
    assert get(cluster, "/v2/a%22,realm=%22x/tags/list").headers["WWW-Authenticate"].count("realm=") == 1
    assert b"\x1b" not in get(cluster, "/tags/a%1b%5b31m:v1", basic("bob")).body
    environment = {"KRAKEN_HOST": cluster.nodes[0].host, **cluster.cli_environment}
    assert "a\\x1b[31m" in cluster.run_command(["grant", "a\x1b[31m", "pull", "x"], environment, input="", capture_output=True, timeout=60).stderr
