"""A push that is half done: its copies are under way, agents pull it, and nobody gets the end of what turns out wrong."""

import http.client
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.harness import Agent, Cluster, Node, digest_of, random_bytes, request, wait_for

BYTES = 8 << 20
HALF = BYTES // 2
EARLY = HALF - 64  # an agent holds a few bytes back, to keep the connection alive


def send_half(node: Node, port: int, method: str, target: str, content: bytes, **headers: str) -> Callable[[], int]:
    """What it returns sends the rest, and gives the status."""
    connection = http.client.HTTPConnection(node.host, port, timeout=60)
    connection.request(method, target, content[:HALF], {"Content-Length": str(len(content)), **headers})
    wait_for(lambda: uploaded(node) >= HALF, 30, "the node has the first half")

    def send_rest() -> int:
        connection.send(content[HALF:])
        status = connection.getresponse().status
        connection.close()
        return status

    return send_rest


def uploaded(node: Node) -> int:
    return node.bytes_in("uploads/*")


def by_post(node: Node, digest: str, content: bytes) -> Callable[[], int]:
    return send_half(node, 15000, "POST", f"/v2/r/x/blobs/uploads/?digest={digest}", content)


def begin_upload(node: Node) -> str:
    return node.registry("POST", "/v2/r/x/blobs/uploads/").headers["Location"]


def by_put(node: Node, digest: str, content: bytes) -> Callable[[], int]:
    """As kraken push and containerd."""
    return send_half(node, 15000, "PUT", f"{begin_upload(node)}?digest={digest}", content)


def by_stocks_api(node: Node, digest: str, content: bytes) -> Callable[[], int]:
    """It commits what it sent, whatever it announced."""
    base = "/namespace/r%2Fx/blobs"
    upload = request("POST", node.host, 15002, f"{base}/{digest}/uploads?size={BYTES}").headers["Location"]
    send_rest = send_half(node, 15002, "PATCH", f"{base}/{digest}/uploads/{upload}", content, **{"Content-Range": f"0-{len(content)}"})
    return lambda: max(send_rest(), request("PUT", node.host, 15002, f"{base}/{digest_of(content)}/uploads/{upload}").status)


def begin_pull(agent: Agent, digest: str) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection(agent.host, 16000, timeout=60)
    connection.request("GET", f"/v2/r/x/blobs/{digest}", headers={"Connection": "close"})
    answer = connection.getresponse()
    assert answer.status == 200, answer.read()
    return answer


def until_no_upload_is_left(cluster: Cluster) -> None:
    wait_for(lambda: all(uploaded(node) == 0 for node in cluster.nodes), 30, "no upload is left")


@pytest.mark.sanitized
def test_agents_pull_what_is_still_being_pushed(kraken: str) -> None:
    with Cluster(kraken, agents=2, max_replica=2) as cluster, ThreadPoolExecutor() as pool:
        first, second = cluster.start().agents
        for node, push in zip(cluster.nodes, (by_post, by_put, by_stocks_api), strict=True):
            content = random_bytes(BYTES, node.name)
            digest = digest_of(content)
            send_rest = push(node, digest, content)
            pulls = [begin_pull(agent, digest) for agent in (first, second) * 5]
            assert all(pull.read(EARLY) == content[:EARLY] for pull in pulls)
            assert second.registry("GET", f"/v2/r/x/blobs/{digest}", headers={"Range": "bytes=0-9"}).body == content[:10]
            the_end = pool.submit(second.registry, "GET", f"/v2/r/x/blobs/{digest}", headers={"Range": "bytes=-10"})
            assert second.registry("GET", f"/v2/r/other/blobs/{digest}").status == 404
            assert node.registry("HEAD", f"/v2/r/x/blobs/{digest}").status == 404, "no pusher may count on it yet"
            assert not the_end.done()
            assert send_rest() in (200, 201)
            assert all(pull.read() == content[EARLY:] for pull in pulls)
            assert the_end.result().body == content[-10:]
            wait_for(lambda digest=digest: digest.encode() in first.api("GET", "/x/swarm").body, 30, "the agent gives it on")
            until_no_upload_is_left(cluster)


def test_what_is_not_as_announced_is_never_served_whole_nor_kept(kraken: str) -> None:
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        node, agent = cluster.start().nodes[0], cluster.agents[0]
        right, wrong, longer = random_bytes(BYTES, 1), random_bytes(BYTES, 2), random_bytes(BYTES + 1, 3)
        for push, announced, sent, status in ((by_post, right, wrong, 400), (by_stocks_api, right, wrong, 200), (by_stocks_api, longer, longer, 200)):
            send_rest = push(node, digest_of(announced), sent)
            pull = begin_pull(agent, digest_of(announced))
            assert send_rest() == status
            try:
                raise AssertionError(f"all {len(pull.read())} bytes came")
            except (http.client.IncompleteRead, ConnectionError):
                assert agent.registry("GET", f"/v2/r/x/blobs/{digest_of(right)}").status == 404
            until_no_upload_is_left(cluster)
        assert agent.pull_blob("r/x", node.push_blob("r/x", right)) == right
        assert agent.pull_blob("r/x", digest_of(longer)) == longer


def test_where_every_node_is_an_owner_copies_begin_without_a_digest(kraken: str) -> None:
    with Cluster(kraken, max_replica=3) as cluster:
        node = cluster.start().nodes[0]
        content = random_bytes(BYTES, 1)
        digest = digest_of(content)
        for named, status in ((digest_of(b"another"), 400), (digest, 201), (digest, 201)):  # the last is there already
            upload = begin_upload(node)
            send_rest = send_half(node, 15000, "PATCH", upload, content)
            wait_for(lambda: all(uploaded(one) >= HALF for one in cluster.nodes), 30, "the others have the first half")
            assert send_rest() == 202
            assert node.registry("PUT", f"{upload}?digest={named}").status == status
            until_no_upload_is_left(cluster)
        assert all(Path(one.blob_file(digest)).read_bytes() == content for one in cluster.nodes)
