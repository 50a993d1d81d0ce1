"""Large blobs: no more memory for being large, no change of leader while they come."""
import hashlib
import threading
import time

import pytest

from tests.support.harness import Cluster, wait_until_leaders_rest

MEGABYTE = bytes(range(256)) * 4096


def push_large(node, megabytes, seed):
    """POST, a chunked PATCH without Content-Range, PUT, as docker does; never more than a megabyte in memory."""
    hasher = hashlib.sha256()
    for i in range(megabytes):
        hasher.update(i.to_bytes(8, "big") + seed.to_bytes(8, "big") + MEGABYTE[16:])
    digest = "sha256:" + hasher.hexdigest()
    begun = node.registry("POST", "/v2/r/large/blobs/uploads/", body=b"")
    assert begun.status == 202, begun
    location = begun.headers["Location"].replace(f"http://{node.host}:15000", "")

    def chunks():
        for i in range(megabytes):
            yield i.to_bytes(8, "big") + seed.to_bytes(8, "big") + MEGABYTE[16:]

    patched = node.registry("PATCH", location, body=chunks(), headers={"Content-Type": "application/octet-stream"}, timeout=600)
    assert patched.status == 202, patched
    location = patched.headers["Location"].replace(f"http://{node.host}:15000", "")
    done = node.registry("PUT", location + ("&" if "?" in location else "?") + "digest=" + digest, body=b"", timeout=600)
    assert done.status == 201, done
    return digest


@pytest.mark.full
@pytest.mark.alone
@pytest.mark.timeout(900)
def test_a_blob_needs_no_more_memory_for_being_large(kraken):
    peaks = []
    for megabytes in (64, 2000):  # the first already fills the 24 MiB of buffers that one upload may use
        with Cluster(kraken, nodes=3, max_replica=2) as cluster:
            cluster.start()
            push_large(cluster.nodes[0], megabytes, 1)
            first, *others = [node.resident_bytes(peak=True) / 1e6 for node in cluster.nodes]
            peaks.append([first, max(others)])  # the digest decides which of the others gets a copy
    differences = [large - small for small, large in zip(*peaks)]
    print(f"  peak resident of the first node and of a copy's, MB: 64 MB {[f'{p:.0f}' for p in peaks[0]]}, 2 GB {[f'{p:.0f}' for p in peaks[1]]}", flush=True)
    assert max(differences) < 8, differences


@pytest.mark.parametrize("megabytes", [pytest.param(200, marks=pytest.mark.full), pytest.param(2000, marks=pytest.mark.long)])
@pytest.mark.alone
@pytest.mark.timeout(1800)
def test_five_pushes_at_once_change_no_leader(kraken, megabytes):
    with Cluster(kraken, nodes=3, max_replica=2) as cluster:
        cluster.start()
        wait_until_leaders_rest(cluster.nodes)
        before = cluster.leaders()
        assert before and all(before.values()), before
        failures = []

        def run(i):
            try:
                push_large(cluster.nodes[i % 3], megabytes, i)
            except Exception as error:  # kept for the assertion below: a thread's own would be lost
                failures.append(repr(error))

        start = time.monotonic()
        threads = [threading.Thread(target=run, args=(i,)) for i in range(5)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert not failures, failures
        changed = {shard: (before[shard], leader) for shard, leader in cluster.leaders().items() if before[shard] != leader}
        stalls = {f"origin{node.index}": node.log_text().count("raft.disk_stall stalled=true") for node in cluster.nodes}
        print(f"  5 x {megabytes} MB in {time.monotonic() - start:.0f} s, leaders changed: {len(changed)} of {len(before)}, stalls of the disk: {stalls}", flush=True)
        # A machine whose disk does not answer for a second, whoever writes, is a reason to hand over, and none that the pushes gave.
        unasked = {shard: leaders for shard, leaders in changed.items() if not stalls[leaders[0]]}
        assert not unasked, unasked
