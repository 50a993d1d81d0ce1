"""Every feature of the production profile is active, and a real client works with all of them together."""

import gzip
import os
import shlex
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.harness import OCI_MANIFEST, Production, digest_of, random_bytes, request, wait_for, write_layout
from tests.support.harness.access import PASSWORD, basic
from tests.support.harness.pulls import check_pull


@pytest.mark.sanitized
@pytest.mark.shared
def test_nodes_authenticate_authorize_and_audit_over_tls(cluster: Production, team: str) -> None:
    assert len(cluster.nodes) == 3
    for node in cluster.nodes:
        for headers, status in (({}, 401), (basic("alice", "wrong"), 401), (basic("bob"), 403), (basic("alice"), 202)):
            response = node.registry("POST", f"/v2/team-a/{team}/blobs/uploads/", body=b"", headers=headers, tls=cluster.no_certificate)
            assert response.status == status, (headers, response)
        assert request("GET", node.host, 14002, "/status", tls=cluster.ci).status == 403
        assert request("GET", node.host, 14002, "/status").status == 200
    cluster.nodes[0].push_blob(f"team-a/{team}", b"pushed with the default identity")

    audited = [(record.get("who"), record["answer"]) for record in cluster.audit_records() if record.get("repository") == f"team-a/{team}"]
    assert audited.count(("user:alice", 202)) == audited.count(("user:bob", 403)) == 3
    assert ("user:ci", 201) in audited


def test_agents_keep_the_certificates_that_they_got_by_joining(cluster: Production) -> None:
    layers = [random_bytes(2_000_000, 1)]
    manifest, _ = cluster.nodes[0].push_image("team-a/app", "v1", layers)
    assert len(cluster.agents) == 2
    for agent in cluster.agents:
        assert Path(agent.folder, "tls/agent.crt").exists()
        assert agent.stop() == 0
        agent.environment.clear()  # no token this time
        cluster.wait_ready([agent.start()])
        check_pull(agent, "team-a/app", "v1", manifest, layers)


@pytest.mark.sanitized
@pytest.mark.shared
def test_an_evicted_blob_is_served_from_the_backend(cluster: Production, team: str) -> None:
    layers = [random_bytes(2_000_000, team)]
    manifest, (digest,) = cluster.nodes[0].push_image(f"team-a/{team}", "v1", layers)
    wait_for(lambda: cluster.backend.tag(f"team-a/{team}", "v1") == manifest, 60, "the tag reaches the backend")
    wait_for(lambda: not any(node.has_file(digest) for node in cluster.nodes), 60, "every node evicts the layer")

    def fetched() -> float:
        return sum(node.metric("kraken_blobs_refreshed_bytes_total") for node in cluster.nodes)

    before = fetched()
    check_pull(cluster.agents[0], f"team-a/{team}", "v1", manifest, layers)
    wait_for(lambda: fetched() - before >= len(layers[0]), 30, "the fetch is counted")


@pytest.mark.sanitized
@pytest.mark.shared
def test_an_upstream_image_is_pulled_through_an_agent(cluster: Production, team: str) -> None:
    layers = [random_bytes(2_000_000, team)]
    manifest = cluster.upstream.image(team, layers)
    check_pull(cluster.agents[0], "upstream/app", team, manifest, layers)


@pytest.mark.cluster(agents=3, upstream_link={"latency": 0.5, "rate": 1e6}, bucket_link={"latency": 0.1, "rate": 1e6})
def test_first_pulls_from_a_distant_upstream_and_bucket_succeed(cluster: Production) -> None:
    def pull_everywhere(repository: str, tag: str, manifest: str, layers: list[bytes]) -> None:
        began = time.monotonic()
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda agent: check_pull(agent, repository, tag, manifest, layers), cluster.agents))
        assert time.monotonic() - began > 1, "the link did not slow the pull"

    pushed = [random_bytes(1_000_000, 0)]
    manifest, (digest,) = cluster.nodes[0].push_image("team-a/app", "v1", pushed)
    for tag in ("v1", "v2", "v3"):
        layers = [random_bytes(500_000, tag)]
        pull_everywhere("upstream/app", tag, cluster.upstream.image(tag, layers), layers)
    assert cluster.agents[0].pull_manifest("upstream/app", "absent").status == 404
    wait_for(lambda: not any(node.has_file(digest) for node in cluster.nodes), 60, "every node evicts the layer")
    pull_everywhere("team-a/app", "v1", manifest, pushed)


@pytest.mark.sanitized
@pytest.mark.shared
def test_protection_retention_and_the_webhook_apply(cluster: Production, team: str) -> None:
    node = cluster.nodes[0]
    release, _ = node.push_image(f"prod/{team}", "v1", [b"release"])
    node.push_image(f"prod/{team}", "latest", [b"next"])
    other = node.pull_manifest(f"prod/{team}", "latest").body
    assert node.registry("PUT", f"/v2/prod/{team}/manifests/v1", body=other, headers={"Content-Type": OCI_MANIFEST}).status == 403
    assert node.registry("DELETE", f"/v2/prod/{team}/manifests/v1").status == 403
    assert node.registry("DELETE", f"/v2/prod/{team}/manifests/latest").status == 202

    builds = [node.push_image(f"ci/{team}", f"pr-{number}", [b"build"])[0] for number in range(3)]
    result = cluster.run("retention", "run", "--yes")
    assert result.returncode == 0, result.stdout
    assert [node.pull_manifest(f"ci/{team}", f"pr-{number}").status for number in range(3)] == [404, 200, 200]

    events = {("push", f"prod/{team}", "v1", release), ("delete", f"ci/{team}", "pr-0", builds[0])}
    wait_for(lambda: events <= set(cluster.webhook.told()), 60, "the webhook receives the push and the deletion")


@pytest.mark.cluster(replica=True, agents=1)
@pytest.mark.sanitized
def test_pushes_and_deletes_reach_the_second_cluster(cluster: Production) -> None:
    replica = cluster.replica
    assert replica is not None
    layers = [random_bytes(2_000_000, 1)]
    manifest, _ = cluster.nodes[1].push_image("team-a/app", "v1", layers)
    wait_for(lambda: replica.backend.tag("team-a/app", "v1") == manifest, 60, "the tag reaches the replica's backend")
    check_pull(replica.agents[0], "team-a/app", "v1", manifest, layers)
    assert any(record.get("who") == "user:replicator" for record in replica.audit_records())
    assert cluster.nodes[2].registry("DELETE", "/v2/team-a/app/manifests/v1").status == 202
    wait_for(lambda: replica.nodes[1].pull_manifest("team-a/app", "v1").status == 404, 60, "the replica deletes the tag")


@pytest.mark.needs("skopeo")
@pytest.mark.shared
def test_skopeo_pushes_and_pulls_through_joined_agents(cluster: Production, tmp_path: Path, team: str) -> None:
    """Run with -s to see the commands and their output."""

    def copy(*arguments: str) -> int:
        command = ["skopeo", "copy", *arguments]
        print("\n$", shlex.join(command), flush=True)
        environment = {**os.environ, "REGISTRY_AUTH_FILE": str(tmp_path / "auth.json")}
        return subprocess.run(command, cwd=tmp_path, env=environment, stderr=subprocess.STDOUT, check=False).returncode

    layers = [gzip.compress(random_bytes(size, size), 0) for size in (20_000_000, 300_000)]
    write_layout(str(tmp_path / "image"), layers)
    (tmp_path / "certs").mkdir()
    shutil.copy(cluster.ca, tmp_path / "certs")
    push = ("--dest-cert-dir", "certs", "oci:image", f"docker://{cluster.nodes[0].host}:15000/team-a/{team}:v1")
    assert copy("--dest-creds", f"bob:{PASSWORD}", *push) != 0
    assert copy("--dest-creds", f"alice:{PASSWORD}", *push) == 0

    for agent in cluster.agents:
        # A joined agent's certificate is not a server certificate.
        assert copy("--src-tls-verify=false", f"docker://{agent.host}:16000/team-a/{team}:v1", f"dir:{agent.name}") == 0
        pulled = {digest_of(path.read_bytes()) for path in (tmp_path / agent.name).iterdir()}
        assert set(map(digest_of, layers)) <= pulled
        print(f"{agent.name} received {agent.metric('kr_p2p_received_bytes_total', **{'from': 'peer'}):.0f} bytes from other agents")
