"""A cold image's later layers are fetched once a client reads one whole, in the production profile."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.harness import ACCEPT, OCI_MANIFEST, Production, digest_of, random_bytes, wait_for

INDEX = "application/vnd.oci.image.index.v1+json"


@pytest.mark.shared
def test_only_layers_that_the_client_will_read_are_fetched_ahead(cluster, team):
    upstream, agent = cluster.upstream, cluster.agents[0]
    config = json.dumps({"team": team}).encode()
    images = {name: [random_bytes(size, f"{team}{name}{size}") for size in (300_000, 2_000_000, 500, 400_000)] for name in ("lazy", "scanned", "arm64", "amd64")}
    manifests = {name: upstream.image(f"{team}-{name}", layers, config=config) for name, layers in images.items()}
    platforms = [
        {"mediaType": OCI_MANIFEST, "digest": manifests[name], "size": len(upstream.blobs[manifests[name]]), "platform": {"os": "linux", "architecture": name}}
        for name in ("arm64", "amd64")
    ]
    upstream.tags[f"{team}-both"] = upstream.put(json.dumps({"schemaVersion": 2, "mediaType": INDEX, "manifests": platforms}).encode())

    def get(path, **headers):
        answer = agent.registry("GET", f"/v2/upstream/{team}/{path}", headers={"Accept": f"{ACCEPT}, {INDEX}", **headers})
        assert answer.status in (200, 206), answer.body
        return answer.body

    def requested():
        return {(name, at) for name, layers in images.items() for at, layer in enumerate(layers) if any(digest_of(layer) in path for path in upstream.requests)}

    for reference in (f"{team}-lazy", f"{team}-scanned", f"{team}-both", manifests["amd64"]):
        get(f"manifests/{reference}")
    get(f"blobs/{digest_of(config)}")
    get(f"blobs/{digest_of(images['lazy'][1])}", Range="bytes=0-99")
    get(f"blobs/{digest_of(images['lazy'][0])}")
    # This runtime has the base layer.
    assert get(f"blobs/{digest_of(images['amd64'][1])}") == images["amd64"][1]

    ahead = [digest_of(layer) for layer in images["amd64"][2:]]
    wait_for(lambda: all(any(node.has_file(digest) for node in cluster.nodes) for digest in ahead), 60, "the nodes have the later layers")
    assert requested() == {("lazy", 0), ("lazy", 1), ("amd64", 1), ("amd64", 2), ("amd64", 3)}
    reads = upstream.blob_reads
    assert [get(f"blobs/{digest}") for digest in ahead] == images["amd64"][2:]
    assert upstream.blob_reads == reads


def test_a_tenth_of_the_cache_is_fetched_ahead_of_the_client(kraken):
    with Production(kraken, agents=1, agent_yaml="  size: 10000000B\n") as site:
        upstream, (agent,) = site.start().upstream, site.agents
        layers = [random_bytes(size, at) for at, size in enumerate((400_000, 400_000, 2_000_000, 400_000, 400_000, 400_000))]
        upstream.image("v1", layers)
        agent.pull_manifest("upstream/app", "v1")
        for read, expected in ((0, [0, 1, 3]), (1, [0, 1, 3, 4])):
            assert agent.pull_blob("upstream/app", digest_of(layers[read])) == layers[read]
            wait_for(lambda last=layers[expected[-1]]: any(node.has_file(digest_of(last)) for node in site.nodes), 60, "the nodes have the next layers")
            assert {at for at, layer in enumerate(layers) if any(digest_of(layer) in path for path in upstream.requests)} == set(expected)


def test_a_later_layer_leaves_the_upstream_to_the_first_until_that_proves_useless(kraken):
    with Production(kraken, agents=1) as site, ThreadPoolExecutor() as clients:
        upstream, (agent,) = site.start().upstream, site.agents
        layers = [random_bytes(size, at) for at, size in enumerate((12_000_000, 2_000_000, 2_000_000))]
        upstream.image("v1", layers)
        agent.pull_manifest("upstream/app", "v1")
        upstream.rate = 500_000

        def asked_at(layer):
            return [at for at, path in upstream.arrivals if digest_of(layer) in path]

        began = time.monotonic()
        pulls = [clients.submit(agent.pull_blob, "upstream/app", digest_of(layers[0]))]
        wait_for(lambda: asked_at(layers[0]), 60, "the first layer is fetched")
        pulls += [clients.submit(agent.pull_blob, "upstream/app", digest_of(layer)) for layer in layers[1:]]
        wait_for(lambda: all(map(asked_at, layers)), 60, "all layers are fetched")
        upstream.rate = None
        assert [pull.result() for pull in pulls] == layers
        assert min(asked_at(layers[1]) + asked_at(layers[2])) >= began + 1
