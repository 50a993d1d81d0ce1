"""Announce throughput. The peers are still downloading, so every response lists 50 others."""

import json
from collections.abc import Iterator
from functools import partial
from typing import Any

from bench.clients import TRACKER_PORT, Result, announce_body
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.sampling import column, interleave, interleave_slices
from tests.support.harness import Cluster, Node, infohash_of, random_bytes, request, wait_for


def quorum_loss(context: Context) -> Iterator[Figure]:
    """With three nodes, then with one left."""
    with context.cluster_pair() as clusters:
        (digest,) = {cluster.nodes[0].push_blob("bench/swarm", random_bytes(1 << 20, 7)) for cluster in clusters}
        infohash = infohash_of(request("GET", clusters[0].nodes[0].host, TRACKER_PORT, f"/namespace/bench%2Fswarm/blobs/{digest}/metainfo").json())
        target = f"/announce/{infohash}"
        # Uber Kraken's agents send these two fields as well.
        legacy_fields = json.dumps({"name": digest.split(":")[1], "info_hash": list(bytes.fromhex(infohash))}, separators=(",", ":"))
        body = legacy_fields[:-1] + "," + announce_body(digest, ["{i}"] * 20)[1:]
        announce = partial(context.clients.rate, port=TRACKER_PORT, target=target, method="POST", body=body, keys=200)

        def measure(cluster: Cluster) -> Result:
            response = request("POST", cluster.nodes[0].host, TRACKER_PORT, target, body=body.replace("{i}", "1"))
            assert sum(not peer["origin"] for peer in response.json()["peers"]) == 50, response
            return announce([node for node in cluster.nodes if node.process], warm_up=2, seconds=context.seconds)

        def figures(name: str) -> Iterator[Figure]:
            results = interleave(measure, clusters, context.runs)
            yield versus_release(name, "1/s", column(results, "per_second"))
            yield Figure(f"{name}_p99", "ms", *column(results, "p99_ms"), peer="released")

        def rejects_writes(node: Node) -> bool:
            return node.put_tag("bench/swarm:none", digest).status >= 500

        for cluster in clusters:
            for node in cluster.nodes:
                announce([node], clients=8, requests=200)
        yield from figures("announces_with_quorum")
        for cluster in clusters:
            for node in cluster.nodes[1:]:
                node.kill()
            wait_for(partial(rejects_writes, cluster.nodes[0]), 60, "the quorum is lost")
        yield from figures("announces_without_quorum")


def large_swarm(context: Context) -> Iterator[Figure]:
    sizes = (20_000, 200)
    with Cluster(context.kraken) as cluster:
        node = cluster.start().nodes[0]
        body = announce_body(node.push_blob("bench/swarm", b"announced"), ["{r}", "{n}"], "127.1.{r}.{n}")

        def announce(peers: int, **load: Any) -> float:
            load |= {"keys": peers, "groups": 199, "names": list(range(200))}  # a peer is identified by its number modulo 199 and 200
            return float(context.clients.rate([node], TRACKER_PORT, f"/announce/{peers:040}", method="POST", body=body, **load)["per_second"])

        for peers in sizes:
            announce(peers, requests=2 * peers)
        seen = max(entry["agents_seen"] for entry in node.status()["nodes"])
        assert seen == max(sizes), seen
        large, small = interleave_slices(lambda peers, seconds: announce(peers, seconds=seconds), sizes, context.runs, context.seconds)
    yield Figure("swarm/announces_of_20000", "1/s", large, small, peer="of 200", target=0.9)
