"""Uploads that are repeated or abandoned, as clients and the proxies in front of them make them."""
import socket

import pytest

from tests.support.harness import UNREACHABLE, Cluster, digest_of, random_bytes


def begin(node, repository="ci/app"):
    """Where the upload is."""
    begun = node.registry("POST", f"/v2/{repository}/blobs/uploads/", body=b"")
    assert begun.status == 202, begun
    return begun.headers["Location"]


def test_a_put_that_is_sent_again_gets_the_first_ones_outcome(kraken):
    """To another node, while the first still stores, as nginx does; and once more after it has."""
    with Cluster(kraken, nodes=2) as cluster:
        cluster.start()
        first, second = cluster.nodes
        content = random_bytes(150_000_000, 1)
        location, digest = begin(first), digest_of(content)
        assert first.registry("PATCH", location, body=content).status == 202
        put = f"{location}?digest={digest}"
        # A push needs both disks, so it cannot end before the proxy loses patience, however quick the machine is.
        second.pause()
        gave_up = False
        try:
            first.registry("PUT", put, body=b"", timeout=0.05)
        except UNREACHABLE:
            gave_up = True
        second.resume()
        assert gave_up, "the PUT was answered while one of its two copies could not be stored"
        for node, body in ((second, b""), (second, b""), (first, content)):
            again = node.registry("PUT", put, body=body)
            assert again.status == 201, again
            assert again.headers["Docker-Content-Digest"] == digest
        assert second.pull_blob("ci/app", digest) == content


@pytest.mark.shared(profile=Cluster)
def test_a_client_goes_on_from_where_its_upload_stands(cluster, team):
    """A chunk whose answer got lost comes again, then the connection breaks in the middle of the next."""
    content = random_bytes(3_000_000, team)
    location = begin(cluster.nodes[0], f"{team}/app")
    chunk = {"Content-Range": "0-999999"}
    assert cluster.nodes[0].registry("PATCH", location, body=content[:1_000_000], headers=chunk).status == 202
    for node in cluster.nodes:
        again = node.registry("PATCH", location, body=content[:1_000_000], headers=chunk)
        assert (again.status, again.headers["Range"], again.headers["Location"]) == (416, "0-999999", location), again
    with socket.create_connection((cluster.nodes[1].host, 15000)) as broken:
        broken.sendall(f"PATCH {location} HTTP/1.1\r\nHost: localhost\r\nContent-Range: 1000000-2999999\r\nContent-Length: 2000000\r\n\r\n".encode())
        broken.sendall(content[1_000_000:2_500_000])
    rest = cluster.nodes[1].registry("PATCH", location, body=content[1_000_000:], headers={"Content-Range": "1000000-2999999"})
    assert (rest.status, rest.headers["Range"]) == (202, "0-2999999"), rest
    done = cluster.nodes[1].registry("PUT", f"{location}?digest={digest_of(content)}", body=b"")
    assert done.status == 201, done


def test_abandoned_uploads_keep_nobody_from_pushing(kraken):
    with Cluster(kraken, nodes=1, node_yaml="  uploads_max: 20\n") as cluster:
        node = cluster.start().nodes[0]
        for job in range(200):
            begin(node, f"ci/job{job}")
        node.push_blob("team/app", random_bytes(100_000, 3))


def test_only_the_first_host_hashes_a_blob_without_midstates(kraken):
    """The second owner and an agent hash the lanes of every span side by side, if the processor can: where the copy follows parts of odd
    length, and where it is sent after them."""
    with open("/proc/cpuinfo", encoding="ascii") as file:
        spans = 20 if {"avx512bw", "sha_ni"} & set(file.read().split()) else 0
    content = random_bytes(20 * (512 << 10) + 1000, 5)
    for nodes in (2, 3):
        with Cluster(kraken, nodes=nodes, agents=1, max_replica=2) as cluster:
            first, agent = cluster.start().nodes[0], cluster.agents[0]
            location = begin(first)
            for part in (content[:3_000_001], content[3_000_001:]):
                assert first.registry("PATCH", location, body=part).status == 202
            assert first.registry("PUT", f"{location}?digest={digest_of(content)}", body=b"").status == 201
            assert agent.pull_blob("ci/app", digest_of(content)) == content
            hosts = [*cluster.nodes, agent]
            right = [host.metric("kr_sha256_spans_total", midstates="right") for host in hosts]
            assert right[0] == 0 and max(right[1:-1]) >= spans - 1 and right[-1] == spans, right  # but for the span that two parts share
            assert not any(host.metric("kr_sha256_spans_total", midstates="wrong") for host in hosts)
