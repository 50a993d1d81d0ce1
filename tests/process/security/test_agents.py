"""Agents as servers: whom they serve, and what their certificates are good for."""

import json
import shutil
from pathlib import Path

import pytest

from tests.process.security.site import REMOTE, Site, send
from tests.support.harness import random_bytes, request, wait_for
from tests.support.harness.access import basic


def test_remote_clients_use_their_own_permissions_also_during_an_outage(site: Site) -> None:
    (agent,) = site.agents
    manifest, (layer,) = site.node.push_image("team-a/app", "v1", [b"private"])
    site.node.push_image("team-b/app", "v1", [b"other"])
    connection = site.connect(site.no_certificate, 16000, agent)  # verifies the agent by its address
    blob = f"/v2/team-a/app/blobs/{layer}"

    def check() -> None:
        assert f'realm="https://{agent.host}:16000/token"' in send(connection, "GET", "/v2/", REMOTE).headers["WWW-Authenticate"]
        token = send(connection, "GET", "/token?scope=repository:team-a/app:pull", REMOTE | basic("alice")).json()["token"]
        assert send(connection, "GET", blob, REMOTE | {"Authorization": f"Bearer {token}"}).body == b"private"
        assert send(connection, "GET", blob, REMOTE).status == 401
        for path in (f"blobs/{layer}", f"blobs/{layer}/", f"manifests/{manifest}"):
            assert send(connection, "GET", f"/v2/team-b/app/{path}", REMOTE | basic("bob")).status == 404
        assert agent.api("GET", f"/namespace/team-b%2Fapp/blobs/{layer[7:]}", headers=REMOTE | basic("bob")).status == 404
        assert agent.pull_blob("team-a/app", layer) == b"private"

    assert agent.pull_manifest("team-a/app", "v1").status == 200
    check()
    assert send(connection, "GET", "/v2/_catalog", REMOTE | basic("bob")).json()["repositories"] == ["team-b/app"]
    assert any(record.get("via") == "agent:agent0" and record["from"] == "192.0.2.1" for record in site.audit_records())

    site.node.kill()
    check()
    assert send(connection, "GET", blob, REMOTE | basic("alice", "wrong")).status == 503
    agent.stop()
    agent.start()
    wait_for(lambda: agent.log_text().count("agent.listening") == 2, 30, "the agent listens")
    assert (agent.registry("GET", blob).status, agent.registry("GET", blob, headers=REMOTE).status) == (200, 503)


def test_deleted_and_revoked_content_is_not_served_from_the_cache(site: Site) -> None:
    (agent,) = site.agents
    site.configure("access", rules=[{"repositories": ["**"], "to": ["user:ci", "user:admin"], "may": ["push", "delete", "admin"]}])
    site.must("grant", "group:agents", "pull", "a/**", "b/**")
    paths = [f"/v2/{name}/app/blobs/{site.node.push_blob(f'{name}/app', name.encode())}" for name in "ab"]

    def statuses() -> list[int]:
        return [agent.registry("GET", path).status for path in paths]

    assert statuses() == [200, 200]
    assert site.node.registry("DELETE", paths[0]).status == 202
    site.must("revoke", "group:agents", "pull", "b/**")
    wait_for(lambda: statuses() == [404, 403], 65, "the agent stops serving them")


@pytest.mark.cluster(agents=2, origin={"scheduler": {"conn": {"bandwidth": {"enable": True, "egress_bits_per_sec": "40Mbit"}}}})
def test_enrolled_agents_serve_tls_but_never_as_nodes(site: Site, tmp_path: Path) -> None:
    first, second = site.agents
    layer = random_bytes(20 << 20, 1)
    _, (digest,) = site.node.push_image("team-a/app", "v1", [layer])
    site.must("pull", f"{first.host}/team-a/app:v1", str(tmp_path))
    assert "team-a/app" in site.must("swarm", "ls", "--host", first.host)
    assert second.registry("GET", f"/v2/team-a/app/blobs/{digest}", headers=basic("alice")).body == layer
    assert second.api("GET", f"/x/swarm?digest={digest}", tls=site.admin).json()["torrents"][0]["bytes_from_peers"] > 0
    wait_for(lambda: len(request("GET", site.node.host, 14002, "/swarm/look").json()["hosts"]) == 2, 30, "the swarm page reaches both")

    for command in (["status"], ["login", "alice"]):
        refused = site.cli(*command, "--host", f"{first.host}:16002", stdin="secret\n")
        assert refused.returncode == 1 and "cannot verify the certificate" in refused.stderr, refused


def test_a_token_needs_replace_for_the_name_of_a_manually_certified_agent(site: Site) -> None:
    (agent,) = site.agents
    agent.stop()
    Path(agent.config).write_text(Path(agent.config).read_text().replace('"agent0"', '"manual"'))
    site.must("cert", "issue", "agent", "--dir", site.pki, "--label", "manual", "--host", agent.host, "--out", site.tls_dir(agent), "--replace")
    previous = site.context_of(agent)
    agent.start()
    wait_for(lambda: "manual" in json.dumps(site.node.status()["agents"]), 30, "the heartbeat")
    agent.stop()

    shutil.rmtree(site.tls_dir(agent))
    site.join(agent)
    assert agent.wait_exit() == 3 and "another host is enrolled as agent manual" in agent.log_text()
    assert site.get("/v2/", tls=previous).status == 200
    agent.environment["KRAKEN_TOKEN"] = site.must("cert", "token", "--agents", "--replace").strip()
    site.wait_ready([agent.start()])
    assert site.get("/v2/", tls=previous).status == 401
