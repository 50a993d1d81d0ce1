"""Agents that are killed, lied to, or lose their tracker still deliver the right bytes."""
import contextlib
import json
import os
import socket
import struct
import threading
import time

import pytest

from tests.support.harness import (
    OCI_MANIFEST,
    SLACK,
    Cluster,
    announce,
    digest_of,
    infohash_of,
    random_bytes,
    request,
    wait_for,
)
from tests.support.harness.peers import read_exactly, varint
from tests.support.harness.pulls import pull_in_thread


def test_agent_killed_in_the_middle_of_a_pull_resumes(kraken):
    # The limit makes the pull last some seconds, so that the kill falls into it.
    slow = "scheduler:\n  conn:\n    bandwidth:\n      enable: true\n      ingress_bits_per_sec: 160Mbit\n      egress_bits_per_sec: 800Mbit\n"
    with Cluster(kraken, nodes=3, agents=1, agent_yaml=slow) as cluster:
        cluster.start()
        content = random_bytes(80_000_000, 1)
        digest = cluster.nodes[0].push_blob("r/x", content)
        agent = cluster.agents[0]
        results = {}
        thread = pull_in_thread(agent, digest, results, "first")
        wait_for(lambda: agent.metric("kr_p2p_received_bytes_total") > 20_000_000, 60, "a quarter of the blob is there")
        agent.kill()
        thread.join()
        assert not isinstance(results["first"], str), "the pull ended before the kill"
        agent.start()
        cluster.wait_ready([agent])
        assert agent.pull_blob("r/x", digest, timeout=180) == content
        received = agent.metric("kr_p2p_received_bytes_total")
        print(f"  {received / 1e6:.0f} of {len(content) / 1e6:.0f} MB were fetched after the restart", flush=True)
        assert received < len(content) - 10_000_000, "the pieces it had were fetched again"


def test_damaged_cache_of_a_killed_agent_is_not_served(kraken):
    with Cluster(kraken, nodes=3, agents=1) as cluster:
        cluster.start()
        content = random_bytes(9_000_000, 1)
        digest = cluster.nodes[0].push_blob("r/x", content)
        agent = cluster.agents[0]
        assert agent.pull_blob("r/x", digest) == content
        agent.kill()
        damaged = 0
        for folder, _, names in os.walk(agent.folder):
            for name in names:
                path = os.path.join(folder, name)
                if os.path.getsize(path) == len(content):
                    with open(path, "r+b") as file:
                        file.seek(5_000_000)
                        file.write(b"damage")
                    damaged += 1
        assert damaged == 1, damaged
        agent.start()
        cluster.wait_ready([agent])
        assert agent.pull_blob("r/x", digest) == content


def test_trackers_node_killed_in_mid_swarm_delays_no_pull(kraken):
    with Cluster(kraken, nodes=3, agents=3) as cluster:
        cluster.start()
        times = []
        for round_number, victim in enumerate([None, *cluster.nodes]):
            content = random_bytes(60_000_000, round_number)
            digest = cluster.nodes[0].push_blob("r/x", content)
            results = {}
            start = time.monotonic()
            threads = [pull_in_thread(agent, digest, results, agent.name) for agent in cluster.agents]
            if victim is not None:
                victim.kill()
            for thread in threads:
                thread.join()
            times.append(time.monotonic() - start)
            assert all(result == digest for result in results.values()), results
            if victim is not None:
                victim.start()
                cluster.wait_ready([victim])
        print(f"  three pulls of 60 MB: {times[0]:.2f} s; with a node killed: {', '.join(f'{t:.2f} s' for t in times[1:])}", flush=True)
        assert max(times[1:]) - times[0] < 3 * 5 * SLACK


def test_paused_holder_delays_no_pull(kraken):
    with Cluster(kraken, nodes=3, agents=1) as cluster:
        cluster.start()
        content = random_bytes(40_000_000, 1)
        digest = cluster.nodes[0].push_blob("r/x", content)
        for node in cluster.nodes:
            wait_for(lambda node=node: node.has_file(digest), 60, f"a copy on {node.name}")
        cluster.nodes[1].pause()
        start = time.monotonic()
        assert cluster.agents[0].pull_blob("r/x", digest) == content
        print(f"  40 MB with a frozen holder: {time.monotonic() - start:.2f} s", flush=True)
        cluster.nodes[1].resume()
        assert time.monotonic() - start < 5 * 5 * SLACK


def lie(peer, infohash, name, pieces, peer_id):
    """A seeder by stock's protocol (facts: frames of length and protobuf) whose every piece is wrong."""
    def message(number, body):
        return bytes([number << 3 | 2]) + varint(len(body)) + body

    def send(content, raw=b""):
        peer.sendall(struct.pack(">I", len(content)) + content + raw)

    read_exactly(peer, struct.unpack(">I", read_exactly(peer, 4))[0])
    send(message(3, message(2, infohash.encode()) + message(3, name.encode()) + message(4, peer_id.encode())
                 + message(5, struct.pack(">Q", pieces) + b"".join(struct.pack(">Q", (1 << min(64, left)) - 1) for left in range(pieces, 0, -64)))))
    while True:
        request = read_exactly(peer, struct.unpack(">I", read_exactly(peer, 4))[0])
        if request[:2] != b"\x10\x01":
            continue
        fields, at = {}, 4  # type, then field 4 with its length: index is field 2, length field 4
        while at < len(request):
            key, value, shift = request[at], 0, 0
            at += 1
            while True:
                value |= (request[at] & 0x7f) << shift
                shift, at = shift + 7, at + 1
                if request[at - 1] < 0x80:
                    break
            fields[key >> 3] = value
        body = (b"\x10" + varint(fields[2]) if fields.get(2) else b"") + b"\x20" + varint(fields[4])
        send(b"\x10\x02" + message(5, body), b"\0" * fields[4])


def test_peer_that_sends_wrong_bytes_is_dropped_and_the_pull_completes(kraken):
    with Cluster(kraken, nodes=3, agents=1) as cluster:
        cluster.start()
        content = random_bytes(120_000_000, 1)
        digest = cluster.nodes[0].push_blob("r/x", content)
        metainfo = request("GET", cluster.nodes[0].host, 15003, f"/namespace/r%2Fx/blobs/{digest}/metainfo").json()
        infohash, pieces = infohash_of(metainfo), len(metainfo["Info"]["PieceSums"])
        liar = f"{cluster.subnet.prefix}.99"
        served = []

        def serve(listener):
            with contextlib.suppress(OSError):
                while True:
                    peer, _ = listener.accept()
                    served.append(peer)
                    with contextlib.suppress(OSError), peer:
                        lie(peer, infohash, digest.split(":")[1], pieces, "01" * 20)

        with socket.create_server((liar, 16001)) as listener:
            threading.Thread(target=serve, args=(listener,), daemon=True).start()
            for node in cluster.nodes:
                assert announce(node, digest, infohash, 1, True, ip=liar, port=16001).status == 200
            agent = cluster.agents[0]
            assert agent.pull_blob("r/x", digest, timeout=180) == content
            assert served, "the liar was never asked"
            assert agent.metric("kr_p2p_bad_pieces_total") >= 1
            print(f"  the liar was dialled {len(served)} times, {agent.metric('kr_p2p_bad_pieces_total'):.0f} wrong pieces", flush=True)


@pytest.mark.shared(profile=Cluster)
def test_range_and_head_through_an_agent(cluster, team):
    content = random_bytes(10_000_000, team)
    digest = cluster.nodes[0].push_blob(f"{team}/x", content)
    agent = cluster.agents[0]
    ranged = agent.registry("GET", f"/v2/{team}/x/blobs/{digest}", headers={"Range": "bytes=9000000-9000099"})
    assert ranged.status == 206 and ranged.body == content[9_000_000:9_000_100], ranged
    assert ranged.headers["Content-Range"] == "bytes 9000000-9000099/10000000"
    head = agent.registry("HEAD", f"/v2/{team}/x/blobs/{digest}")
    assert head.status == 200 and head.headers["Content-Length"] == "10000000" and head.body == b""
    assert agent.registry("GET", f"/v2/{team}/x/blobs/{digest}", headers={"Range": "bytes=10000000-"}).status == 416
    assert agent.registry("GET", f"/v2/{team}/x/blobs/{digest_of(b'absent')}").status == 404
    assert agent.registry("POST", f"/v2/{team}/x/blobs/uploads/", body=b"").status == 405


def cached_files(agent):
    return {name: os.path.join(folder, "data") for folder, _, names in os.walk(os.path.join(agent.folder, "cache"))
            if "data" in names for name in [os.path.basename(folder)]}


def rot(path, offset):
    """The disk gives another byte than it was given; size and time of the file do not tell."""
    before = os.stat(path)
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))
        file.flush()
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def bad_byte_is_fetched_again(cluster, agent, neighbour):
    content = random_bytes(9_000_000, 1)
    digest = cluster.nodes[0].push_blob("r/x", content)
    assert agent.pull_blob("r/x", digest) == content
    rot(cached_files(agent)[digest.split(":")[1]], 5_000_000)
    assert neighbour.pull_blob("r/x", digest) == content
    ranged = agent.registry("GET", f"/v2/r/x/blobs/{digest}", headers={"Range": "bytes=4999990-5000009"})
    assert ranged.status == 206 and ranged.body == content[4_999_990:5_000_010], ranged
    assert agent.pull_blob("r/x", digest) == content
    assert agent.metric("kr_p2p_received_bytes_total") < 2 * len(content), "more than the damaged piece was fetched again"


def full_cache_makes_room(cluster, agent):
    contents = [random_bytes(20_000_000, seed) for seed in range(2, 6)]
    digests = [cluster.nodes[0].push_blob("r/x", content) for content in contents]
    for digest, content in zip(digests, contents):
        assert agent.pull_blob("r/x", digest) == content
    kept = set(cached_files(agent))
    assert [digest.split(":")[1] in kept for digest in digests] == [False, True, True, True], "the oldest goes, and no more"
    large = random_bytes(80_000_000, 6)
    assert agent.pull_blob("r/x", cluster.nodes[0].push_blob("r/x", large)) == large
    assert set(cached_files(agent)) == kept, "for a blob that never fits nothing goes"
    wait_for(lambda: agent.metric("kr_agent_passed_through_total") == 1, 30, "the pull is counted")
    return digests[3], contents[3]


def cache_without_a_boot_id_opens_whole(agent, digest, content):
    assert agent.stop() == 0
    mark = os.path.join(agent.folder, "cache", "_clean")
    with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as boot, open(mark, encoding="ascii") as left:
        assert left.read() == boot.read()
    with open(mark, "w", encoding="ascii") as file:
        file.write("\n")
    agent.start()
    wait_for(agent.is_ready, 60, "the agent is back")
    assert agent.pull_blob("r/x", digest) == content
    assert agent.metric("kr_p2p_received_bytes_total") == 0, "what it had was fetched again"


def test_disk_of_an_agent_that_rots_fills_up_and_is_taken_over(kraken):
    with Cluster(kraken, nodes=1, agents=2, agent_yaml="  size: 70MB\n") as cluster:
        cluster.start()
        agent, neighbour = cluster.agents
        bad_byte_is_fetched_again(cluster, agent, neighbour)
        digest, content = full_cache_makes_room(cluster, neighbour)
        cache_without_a_boot_id_opens_whole(neighbour, digest, content)


def attach(node, repository, subject, kind):
    """A referrer as `oras attach` makes it; its digest."""
    empty = node.push_blob(repository, b"{}")
    config = {"mediaType": "application/vnd.oci.empty.v1+json", "digest": empty, "size": 2}
    body = json.dumps({"schemaVersion": 2, "mediaType": OCI_MANIFEST, "artifactType": kind, "config": config, "layers": [config],
                       "subject": {"mediaType": OCI_MANIFEST, "digest": subject, "size": 1}}).encode()
    done = node.registry("PUT", f"/v2/{repository}/manifests/{digest_of(body)}", body=body, headers={"Content-Type": OCI_MANIFEST})
    assert done.status == 201 and done.headers["OCI-Subject"] == subject, (done, dict(done.headers))
    return digest_of(body)


def test_referrers_are_listed_by_nodes_and_agents_also_without_any_node(kraken):
    with Cluster(kraken, nodes=3, agents=1) as cluster:
        cluster.start()
        agent, repository = cluster.agents[0], "library/signed"
        image, _ = cluster.nodes[0].push_image(repository, "v1", [b"layer"])
        attached = {attach(node, repository, image, "a/signature") for node in cluster.nodes}

        def listed(process, subject=image):
            answer = process.registry("GET", f"/v2/{repository}/referrers/{subject}?artifactType=a/signature")
            assert answer.status == 200, answer
            return {one["digest"] for one in answer.json()["manifests"]}, answer.headers["Kraken-Stale"]

        for process in [*cluster.nodes, agent]:
            assert listed(process) == (attached, None)
        assert listed(agent, digest_of(b"unsigned")) == (set(), None)
        for node in cluster.nodes:
            node.kill()
        found, stale = listed(agent)
        assert found == attached and stale, stale
        # Neither 404 nor an empty list: both would say that there are none.
        unknown = agent.registry("GET", f"/v2/{repository}/referrers/{digest_of(b'never asked for')}")
        assert unknown.status == 503 and unknown.headers["Retry-After"], unknown
