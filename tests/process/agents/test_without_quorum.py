"""Pulls by tag while two of three nodes, or all, are frozen or gone, where the configuration allows an answer without a quorum
(docs/operations/quorum-loss.md)."""
import contextlib
import json
import time
from concurrent.futures import ThreadPoolExecutor

from tests.support.harness import OCI_MANIFEST, SLACK, UNREACHABLE, Cluster, digest_of, random_bytes, request, wait_for

OCI_INDEX = "application/vnd.oci.image.index.v1+json"
REPOSITORY = "library/app"


def allow_stale(process):
    with open(process.config, encoding="utf-8") as file:
        text = file.read().replace(f"  host: {process.host}\n", f"  host: {process.host}\n  tags: stale_without_quorum\n", 1)
    with open(process.config, "w", encoding="utf-8") as file:
        file.write(text)


@contextlib.contextmanager
def within(seconds, what):
    """The time is printed. A busy machine gets three seconds more, still half of what one request took without this."""
    most = (seconds + 3) * SLACK
    began = time.monotonic()
    yield
    took = time.monotonic() - began
    print(f"  {what}: {took:.2f} s", flush=True)
    assert took < most, f"{what}: {took:.2f} s, at most {most:.1f} s"


def dated(answer):
    """The answer, which says that it may be old."""
    assert answer.status == 200 and answer.headers["Kraken-Stale"] and answer.headers["Warning"].startswith('299 - "stale'), (answer, dict(answer.headers))
    return answer


def is_certain(answer):
    return answer.status == 200 and answer.headers["Warning"] is None


def certain(answer):
    assert is_certain(answer), (answer, dict(answer.headers))
    return answer


def pull_as_docker(process, image, check=dated):
    """HEAD by tag, then the index, the manifest and the blobs by digest."""
    head = check(process.registry("HEAD", f"/v2/{REPOSITORY}/manifests/{image['tag']}"))
    assert head.headers["Docker-Content-Digest"] == image["index"], dict(head.headers)
    index = process.pull_manifest(REPOSITORY, image["index"])
    assert index.status == 200 and index.headers["Content-Type"] == OCI_INDEX, index
    manifest = process.pull_manifest(REPOSITORY, index.json()["manifests"][0]["digest"])
    assert manifest.status == 200, manifest
    for layer in manifest.json()["layers"]:
        assert digest_of(process.pull_blob(REPOSITORY, layer["digest"])) == layer["digest"]


def push(node, tag):
    manifest, layers = node.push_image(REPOSITORY, f"{tag}-amd64", [random_bytes(300_000, tag), random_bytes(3_000_000, tag + "2")])
    size = int(node.registry("HEAD", f"/v2/{REPOSITORY}/manifests/{manifest}").headers["Content-Length"])
    index = json.dumps({"schemaVersion": 2, "mediaType": OCI_INDEX, "manifests": [
        {"mediaType": OCI_MANIFEST, "digest": manifest, "size": size, "platform": {"architecture": "amd64", "os": "linux"}}]}).encode()
    done = node.registry("PUT", f"/v2/{REPOSITORY}/manifests/{tag}", body=index, headers={"Content-Type": OCI_INDEX})
    assert done.status == 201, done
    return {"tag": tag, "index": digest_of(index), "layers": layers}


def one_paused_node_brings_no_replaced_image_back(cluster, agent):
    """Over several repositories, so that the paused node leads some of them, and is the first that the agent asks for some."""
    node, paused, names = cluster.nodes[0], cluster.nodes[2], [f"moving/app{number}" for number in range(6)]
    for name in names:
        node.push_image(name, "stable", [b"old"])
        certain(agent.pull_manifest(name, "stable"))
    new = [node.push_image(name, "stable", [b"new"])[0] for name in names]
    paused.pause()
    with ThreadPoolExecutor(2 * len(names)) as pool:
        pulls = [pool.map(lambda name, server=server: certain(server.pull_manifest(name, "stable")), names) for server in (agent, node)]
        assert [[digest_of(answer.body) for answer in answers_of_one] for answers_of_one in pulls] == [new, new]
    paused.resume()
    cluster.wait_ready(cluster.nodes)
    for name in names:
        assert node.registry("DELETE", f"/v2/{name}/manifests/stable").status == 202
        wait_for(lambda name=name: node.pull_manifest(name, "stable?stale=true").status != 200, 30, "the replica that will be left has the deletion")


def one_of_three_answers(node, agent, image):
    """The node that is left, and an agent by way of it."""
    with within(3, "frozen: the first pull from the node that is left"):
        assert node.pull_manifest(REPOSITORY, "v1").status == 200  # by a quorum that answered just before, it may be
    with within(4, "frozen: the first pull through an agent"):
        dated(agent.pull_manifest(REPOSITORY, "v1"))
    with within(2, "frozen: ten more of each"):
        for _ in range(10):
            dated(node.pull_manifest(REPOSITORY, "v1"))
            dated(agent.pull_manifest(REPOSITORY, "v1"))
    pull_as_docker(node, image)
    pull_as_docker(agent, image)
    with within(3, "frozen: lists of tags and the catalog"):
        for one in (node, agent):
            assert dated(one.registry("GET", f"/v2/{REPOSITORY}/tags/list")).json()["tags"] == ["v1", "v1-amd64"]
        assert dated(node.registry("GET", "/v2/_catalog")).json()["repositories"] == [REPOSITORY]
        assert dated(node.get_tag(f"{REPOSITORY}:v1")).body.decode() == image["index"]
    # What the replica lacks may be there all the same, and what it deleted is not served from an agent's memory.
    for one in (node, agent):
        for tag in ("v9", "deleted"):
            missing = one.registry("HEAD", f"/v2/{REPOSITORY}/manifests/{tag}")
            assert missing.status == 503 and missing.headers["Retry-After"], (tag, missing)
    strict = request("GET", node.host, 15004, f"/tags/{REPOSITORY.replace('/', '%2F')}:v1", headers={"Kraken-Tags": "strict"}, timeout=30)
    assert strict.status == 503, strict


def only_agents_answer(agent, restarted, image):
    with within(1, "all killed: the first pull through an agent"):
        dated(agent.pull_manifest(REPOSITORY, "v1"))
    with within(2, "all killed: the whole image, three times"):
        for _ in range(3):
            pull_as_docker(agent, image)
    assert dated(agent.api("GET", f"/tags/{REPOSITORY.replace('/', '%2F')}:v1")).body.decode() == image["index"]
    restarted.kill()
    restarted.start()
    wait_for(lambda: answers(restarted), 20, "the killed agent is back")
    pull_as_docker(restarted, image)
    with within(2, "all killed: what no agent has is refused"):
        for target in ("manifests/deleted", "manifests/v9", "manifests/" + digest_of(b"nothing"), "blobs/" + digest_of(b"nothing"), "tags/list"):
            method = "GET" if target == "tags/list" else "HEAD"
            refused = agent.registry(method, f"/v2/{REPOSITORY}/{target}")
            assert refused.status == 503 and refused.headers["Retry-After"], (target, refused)


def answers(agent):
    try:
        return agent.registry("GET", "/v2/").status == 200
    except UNREACHABLE:
        return False


def test_pulls_by_tag_with_two_of_three_nodes_frozen_and_with_all_killed(kraken):
    with Cluster(kraken, nodes=3, agents=3) as cluster:
        for process in cluster.nodes + cluster.agents:
            allow_stale(process)
        cluster.start()
        node, agent, other, new = cluster.nodes[0], *cluster.agents
        image = push(node, "v1")
        assert node.registry("PUT", f"/v2/{REPOSITORY}/manifests/deleted", body=node.pull_manifest(REPOSITORY, "v1").body,
                             headers={"Content-Type": OCI_INDEX}).status == 201
        assert is_certain(agent.pull_manifest(REPOSITORY, "deleted")) and is_certain(other.pull_manifest(REPOSITORY, "deleted"))
        assert node.registry("DELETE", f"/v2/{REPOSITORY}/manifests/deleted").status == 202
        for one in (node, agent, other):
            pull_as_docker(one, image, check=certain)
        assert other.pull_manifest(REPOSITORY, "deleted").status == 404  # `agent` does not ask again
        wait_for(lambda: all(node.has_file(layer) for layer in image["layers"]), 30, "the node has the layers")
        one_paused_node_brings_no_replaced_image_back(cluster, agent)

        for frozen in cluster.nodes[1:]:
            frozen.pause()
        one_of_three_answers(node, agent, image)
        with within(6, "frozen: the whole image through an agent that never had it"):
            pull_as_docker(new, image)
        for frozen in cluster.nodes[1:]:
            frozen.resume()
        wait_for(lambda: is_certain(node.pull_manifest(REPOSITORY, "v1")), 20, "the node has its quorum")
        with within(1, "back: the agent's answers are certain again"):
            wait_for(lambda: is_certain(agent.pull_manifest(REPOSITORY, "v1")), 20, "the agent sees it")

        for killed in cluster.nodes:
            killed.kill()
        only_agents_answer(agent, other, image)
        for killed in cluster.nodes:
            killed.start()
        cluster.wait_ready(cluster.nodes)
        with within(1, "started again: the agent's answers are certain again"):
            wait_for(lambda: is_certain(agent.pull_manifest(REPOSITORY, "v1")), 20, "the agent sees it")
        assert agent.pull_manifest(REPOSITORY, "deleted").status == 404
