"""An upstream registry that fails, and one that is slow: what was ever pulled from it goes on being served."""

import http.client
import threading
import time

import pytest

from tests.support.harness import SLACK, Cluster, digest_of, random_bytes, wait_for
from tests.support.harness.upstream import FAULTS, Upstream, certificate

PORT = 14000
FAILURES = [fault for fault in FAULTS if fault != "deleted"]
PATIENCE = 10 * SLACK  # three seconds on a quiet machine; whoever waits for the upstream itself waits for twenty


def entry(namespace, address, more=""):
    return f"  - {{namespace: {namespace}, backend: {{registry_blob: {{address: '{address}'{more}}}}}}}\n"


def timed_pull(node, tag):
    began = time.monotonic()
    answer = node.pull_manifest("library/app", tag)
    return answer, time.monotonic() - began


def check_fault(cluster, fault, tag, manifest, layer):
    """What was seen is served by a node that never asked for it, and what was not fails soon and says why."""
    seen, unseen = cluster.nodes[1], cluster.nodes[2]
    answer, took = timed_pull(seen, tag)
    assert answer.status == 200 and digest_of(answer.body) == manifest, (fault, answer)
    assert took < PATIENCE, (fault, took)
    assert seen.pull_blob("library/app", digest_of(layer)) == layer, fault
    again, took = timed_pull(seen, tag)
    assert again.body == answer.body and took < 4 * SLACK, (fault, took)
    assert ("Warning" in again.headers) == (fault not in ("slow", "cut", "other_bytes")), fault  # these spare a HEAD
    answer, took = timed_pull(unseen, "unseen-" + fault)
    assert answer.status == 503, (fault, answer)
    assert took < PATIENCE, (fault, took)
    print(f"    {fault}: unseen {answer.status} in {took:.2f} s: {answer.body[:160]!r}")


def test_what_was_pulled_once_is_served_whatever_the_upstream_does(kraken):
    layer = random_bytes(300_000, 1)
    cluster = Cluster(kraken, agents=1)
    host = f"{cluster.subnet.prefix}.200"
    upstream = Upstream(host, PORT)
    cluster.node_yaml = "backends:\n" + entry("library/.*", f"http://{host}:{PORT}")
    for process in cluster.nodes:
        cluster.write_config(process)
    with cluster:
        cluster.start()
        manifests = {fault: upstream.image(fault, [layer]) for fault in (*FAILURES, "gone")}
        for fault in manifests:
            upstream.image("unseen-" + fault, [fault.encode() * 10], padding=20_000)
            assert cluster.nodes[0].pull_manifest("library/app", fault).status == 200
            wait_for(lambda fault=fault: cluster.nodes[1].registry("GET", f"/v2/library/app/manifests/{fault}?stale=true").status == 200, 30, "it is cached")
        assert cluster.agents[0].pull_blob("library/app", digest_of(layer)) == layer
        assert upstream.blob_reads <= 1 + len(manifests), "the layer once"
        for fault in FAILURES:
            upstream.fault = fault
            check_fault(cluster, fault, fault, manifests[fault], layer)
            upstream.fault = None
            for node in cluster.nodes:
                wait_for(lambda node=node: "Warning" not in node.pull_manifest("library/app", "gone").headers, 30, "no pause hides the next fault")
        upstream.close()
        check_fault(cluster, "gone", "gone", manifests["gone"], layer)
        assert cluster.nodes[0].is_ready(), "an upstream is no reason to be out of service"


def test_an_expired_certificate_is_said(kraken):
    cluster = Cluster(kraken)
    host = f"{cluster.subnet.prefix}.200"
    good, expired = certificate(cluster.folder, "good", host, 2), certificate(cluster.folder, "expired", host, 0)
    with open(f"{cluster.folder}/ca.crt", "w", encoding="ascii") as both:
        for path in (good, expired):
            with open(path + ".crt", encoding="ascii") as file:
                both.write(file.read())
    upstream = Upstream(host, PORT, good)
    cluster.node_yaml = "backends:\n" + entry("library/.*", f"https://{host}:{PORT}", f", security: {{tls: {{ca: '{cluster.folder}/ca.crt'}}}}")
    for process in cluster.nodes:
        cluster.write_config(process)
    with cluster:
        cluster.start()
        seen = upstream.image("v1", [b"a layer"])
        assert cluster.nodes[0].pull_manifest("library/app", "v1").status == 200
        upstream.close()
        time.sleep(1.1)  # it ends in the second in which it began
        upstream = Upstream(host, PORT, expired)
        upstream.image("v2", [b"another"])
        answer = cluster.nodes[1].pull_manifest("library/app", "v1")
        assert answer.status == 200 and digest_of(answer.body) == seen, answer
        answer = cluster.nodes[1].pull_manifest("library/app", "v2")
        assert answer.status == 503 and b"expired" in answer.body, answer
        upstream.close()


def first_byte_and_all(process, digest):
    """Seconds until the first byte of the body, and the body."""
    connection = http.client.HTTPConnection(process.host, process.registry_port, timeout=60)
    began = time.monotonic()
    connection.request("GET", f"/v2/library/app/blobs/{digest}")
    response = connection.getresponse()
    assert response.status == 200, response.status
    body = response.read(1000)
    first = time.monotonic() - began
    body += response.read()
    return first, body


def test_a_first_pull_does_not_wait_for_the_whole_blob(kraken):
    layer = random_bytes(8_000_000, 2)
    cluster = Cluster(kraken, agents=3)
    host = f"{cluster.subnet.prefix}.200"
    upstream = Upstream(host, PORT)
    cluster.node_yaml = "backends:\n" + entry("library/.*", f"http://{host}:{PORT}")
    for process in cluster.nodes:
        cluster.write_config(process)
    with cluster:
        cluster.start()
        upstream.image("v1", [layer])
        upstream.rate = 2_000_000
        results = {}
        pull = lambda process: results.update({process: first_byte_and_all(process, digest_of(layer))})
        threads = [threading.Thread(target=pull, args=(process,)) for process in (*cluster.agents, cluster.nodes[0], cluster.nodes[2])]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert len(results) == len(threads), "each pull ended"
        for first, body in results.values():
            assert body == layer
            assert first < 3, f"the first byte came after {first:.1f} s, and the whole takes 4"
        assert upstream.blob_reads == 1, "fetched once for all"
        print("    first bytes after " + ", ".join(f"{first:.2f} s" for first, _ in results.values()))
        upstream.close()
        # It was kept by all of them.
        for agent in cluster.agents:
            wait_for(lambda agent=agent: agent.metric("kr_agent_cached_bytes") >= 0, 10, "the agent answers")
            assert agent.pull_blob("library/app", digest_of(layer)) == layer


@pytest.mark.shared
def test_an_upstreams_unreadable_manifest_is_not_a_missing_one(cluster, team):
    cluster.upstream.tags[team] = cluster.upstream.put(b'{"schemaVersion":2,"x":' + b"[" * 1000 + b"]" * 1000 + b"}")
    answer = cluster.nodes[0].pull_manifest(f"upstream/{team}", team)
    assert answer.status == 503 and b"nested more than 64 levels" in answer.body, answer
