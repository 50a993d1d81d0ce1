"""What pulling an image of ordinary shape costs the nodes, and what it leaves alone."""

import base64
import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.harness import digest_of, infohash_of, random_bytes, request, wait_for

REPOSITORY = "team-a/app"
SIZES = (3_500_000, 250, 900_000, 100, 2000, 180_000, 1200)


def tracker_requests(cluster):
    return sum(node.metric("kr_http_requests_total", server="tracker") for node in cluster.nodes)


def pull(agent, skipped=0):
    manifest = agent.pull_manifest(REPOSITORY, "v1").json()
    digests = [blob["digest"] for blob in [manifest["config"], *manifest["layers"][skipped:]]]
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(lambda digest: digest_of(agent.pull_blob(REPOSITORY, digest)), digests)) == digests


@pytest.mark.alone  # slow responses cause further requests
def test_an_image_costs_few_requests_and_skipped_layers_are_not_fetched(cluster):
    first, second = cluster.agents
    cluster.nodes[0].push_image(REPOSITORY, "v1", [random_bytes(size, size) for size in SIZES])
    before = tracker_requests(cluster)
    pull(first)
    assert tracker_requests(cluster) - before <= 3 + 3 + 2, "a lookup, an announce, outage capabilities, a report per tracker, and two heartbeats"
    assert first.metric("kr_p2p_received_bytes_total") == 3_500_000 + 900_000 + 180_000
    pull(second, skipped=1)
    assert second.metric("kr_p2p_received_bytes_total") == 900_000 + 180_000


@pytest.mark.shared
def test_batches_keep_permissions_per_blob_and_reject_bad_input(cluster, team):
    node, agent = cluster.nodes[0], cluster.agents[0]
    content = f"own of {team}".encode()
    secret, own = node.push_blob(f"team-a/{team}", f"secret of {team}".encode()), node.push_blob(f"team-b/{team}", content)
    bob = cluster.issue_client("bob")  # a POST to the tracker needs a certificate

    def look_up(repository, body):
        return request("POST", node.host, 15003, f"/namespace/{repository}%2F{team}/lookup", json.dumps(body), tls=bob)

    wanted = {"digests": [secret, digest_of(b"absent"), own], "content_max": 100}
    assert [blob["content"] for blob in look_up("team-b", wanted).json()["blobs"]] == [base64.b64encode(content).decode()]
    assert look_up("team-a", wanted).status == 403
    for body in ([], {}, {"digests": [7]}, {"digests": ["sha256:0"]}):
        assert look_up("team-b", body).status == 400, body
    peer = {"peer_id": [1] * 20, "ip": f"{cluster.subnet.prefix}.99", "port": 1, "origin": False, "complete": False}
    for body in ([], {"peer": peer}, {"peer": peer, "blobs": [7]}, {"peer": peer, "blobs": [{"digest": own, "info_hash": "x"}]}):
        assert request("POST", node.host, 15003, "/seeds", json.dumps(body)).status == 400, body

    def as_bob(target, **body):
        return request("POST", node.host, 15003, target, json.dumps({"peer": peer, **body}), tls=bob)

    assert list(as_bob(f"/namespace/team-b%2F{team}/announce", image=own, capability=True, **wanted).json()["blobs"]) == [own]
    assert as_bob(f"/namespace/team-a%2F{team}/announce", image=own, **wanted).status == 403
    assert list(as_bob("/capabilities", namespaces=[f"team-a/{team}", f"team-b/{team}"]).json()) == [f"team-b/{team}"]
    assert [as_bob(target, namespaces=[7]).status for target in ("/capabilities", f"/namespace/team-b%2F{team}/announce")] == [400, 400]

    layer = node.push_blob(f"team-a/{team}", random_bytes(200_000, team))
    agent.pull_blob(f"team-a/{team}", layer)
    infohash = infohash_of(request("GET", node.host, 15003, f"/namespace/team-a%2F{team}/blobs/{layer}/metainfo").json())

    def is_listed_as_seeder():
        answer = request("POST", node.host, 15003, f"/announce/{infohash}", json.dumps({"digest": layer, "namespace": f"team-a/{team}", "peer": peer}))
        return any(other["ip"] == agent.host and other["complete"] for other in answer.json()["peers"])

    wait_for(is_listed_as_seeder, 30, "the agent reports the layer")
