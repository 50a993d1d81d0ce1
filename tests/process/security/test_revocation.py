"""Revocation, expiry and CA rotation, including open connections and cached tokens."""

import contextlib
import shutil
import socket
import ssl
import time
from pathlib import Path

import pytest

from tests.process.security.site import REMOTE, Site, openssl, send
from tests.support.harness import random_bytes, wait_for
from tests.support.harness.access import OPENSSL, basic, bearer
from tests.support.harness.client import UNREACHABLE


@pytest.mark.sanitized
def test_revoking_a_client_ends_its_connections_and_downloads(site: Site) -> None:
    digest = site.node.push_blob("team-a/app", bytes(24 << 20))  # more than the socket buffers hold
    idle, at_agent, download = site.connect(site.ci), site.connect(site.ci, 16000, site.agents[0]), site.connect(site.ci)
    assert send(idle, "GET", "/v2/").status == send(at_agent, "GET", "/v2/", REMOTE).status == 200
    download.request("GET", f"/v2/team-a/app/blobs/{digest}")
    response = download.getresponse()
    assert response.status == 200

    site.must("cert", "revoke", "user:ci")
    assert send(idle, "GET", "/v2/").status == 401
    # If the agent fetches the revocations in the middle of this request, it ends the connection instead.
    with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
        assert send(at_agent, "GET", "/v2/", REMOTE).status == 401
    try:
        assert site.agents[0].registry("GET", "/v2/", headers=REMOTE, tls=site.ci).status == 401
    except (ConnectionError, ssl.SSLEOFError):  # or in the middle of this one, which can happen only once
        assert site.agents[0].registry("GET", "/v2/", headers=REMOTE, tls=site.ci).status == 401
    with pytest.raises(UNREACHABLE):
        response.read()
    assert "client/ci" in site.must("cert", "revoke", "--list")

    shutil.rmtree(f"{site.pki}/ci")
    reissued = site.issue_client("ci")
    site.restart(site.node)
    assert (site.get("/v2/", tls=site.ci).status, site.get("/v2/", tls=reissued).status) == (401, 200)

    assert site.cli("user", "add", "ci", stdin="password\n").returncode == 0
    site.must("user", "remove", "ci")
    assert site.get("/v2/", tls=reissued).status == 401


def test_revoking_the_agent_ca_covers_resumed_sessions(site: Site) -> None:
    context = site.context_of(site.agents[0])

    def status(session: ssl.SSLSession | None) -> tuple[int, ssl.SSLSession | None]:
        with context.wrap_socket(socket.create_connection((site.node.host, 15000), 30), server_hostname="kraken", session=session) as stream:
            stream.sendall(b"GET /v2/ HTTP/1.1\r\nHost: kraken\r\n\r\n")
            assert stream.session_reused == (session is not None)
            return int(stream.recv(4096).split()[1]), stream.session

    first, session = status(None)
    second, session = status(session)
    site.must("cert", "revoke", f"{site.pki}/agents-ca/agents-ca.crt")
    assert (first, second, status(session)[0]) == (200, 200, 401)


@pytest.mark.cluster(agents=0)
def test_a_certificate_expires_on_an_open_connection(site: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name, text in {"config": OPENSSL, "index": "", "names": "subjectAltName = URI:kraken://kraken/client/ci\n"}.items():
        Path(name).write_text(text)
    key = f"{site.pki}/ci/client.key"
    openssl("req", "-new", "-key", key, "-subj", "/CN=ci", "-out", "request")
    end = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 5))
    openssl(*f"ca -config config -batch -in request -out short -extfile names -cert {site.ca} -keyfile {site.pki}/ca.key -enddate {end}".split())
    context = ssl.create_default_context(cafile=site.ca)
    context.load_cert_chain("short", key)
    connection = site.connect(context)
    assert send(connection, "GET", "/v2/").status == 200
    wait_for(lambda: send(connection, "GET", "/v2/").status == 401, 20, "the certificate expires")


@pytest.mark.cluster(nodes=3, agents=0)
def test_a_revoked_node_loses_its_links_and_tokens(site: Site) -> None:
    revoked = site.nodes[2]
    token = bearer(revoked, "alice")
    assert site.get("/v2/", token).status == 200
    site.must("cert", "revoke", "node:origin2")
    assert site.get("/v2/", token).status == site.get("/v2/", tls=site.context_of(revoked)).status == 401
    wait_for(lambda: not revoked.is_ready(), 30, "the node is cut off from Raft")
    site.wait_ready(site.nodes[:2])
    site.node.push_image("team-a/app", "v1", [b"layer"])


@pytest.mark.cluster(nodes=3)
def test_ca_rotation(site: Site) -> None:
    """The steps of docs/guides/tls.md. Restarts spare the agent its five-minute wait."""
    (agent,) = site.agents
    new = f"{site.folder}/new-pki"
    site.must("cert", "ca", "--dir", new)
    site.must("cert", "issue", "agents-ca", "--dir", new)
    site.must("cert", "issue", "client", "--dir", new, "--label", "ci")
    new_ca = Path(new, "ca.crt").read_text()
    old_client = site.connect(site.admin)
    old_token = bearer(site.node, "alice")
    for context in (site.ci, site.admin, site.no_certificate):
        context.load_verify_locations(cadata=new_ca)

    def check_after_renewal(step: int) -> None:
        site.restart(agent)
        wait_for(lambda: agent.log_text().count("agent.certificate_renewed") == step, 30, "the agent renews")
        site.wait_ready()
        layer = random_bytes(2 << 20, step)
        assert agent.pull_blob("team-a/app", site.node.push_blob("team-a/app", layer)) == layer

    def trust(bundle: str) -> None:
        for node in site.nodes:
            Path(site.tls_dir(node), "ca.crt").write_text(bundle)
            site.reload(node)

    trust(Path(site.ca).read_text() + new_ca)
    check_after_renewal(1)

    for node in site.nodes:
        site.must("cert", "issue", "node", "--dir", new, "--label", f"origin{node.index}", "--host", node.host)
        for source in (f"origin{node.index}", "agents-ca"):
            shutil.copytree(f"{new}/{source}", site.tls_dir(node), dirs_exist_ok=True, ignore=shutil.ignore_patterns("ca.crt"))
        site.reload(node)
    site.ci.load_cert_chain(f"{new}/ci/client.cert", f"{new}/ci/client.key")
    check_after_renewal(2)
    assert send(old_client, "GET", "/v2/").status == site.get("/v2/", old_token).status == 200

    trust(new_ca)
    assert send(old_client, "GET", "/v2/").status == site.get("/v2/", old_token).status == 401
    assert site.get("/v2/", basic("alice")).status == 200
    check_after_renewal(3)
    assert Path(site.tls_dir(agent), "ca.crt").read_text() == new_ca
