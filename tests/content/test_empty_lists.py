"""Go clients write an empty list as null."""

import json

from tests.harness import OCI_MANIFEST, Cluster


def test_a_manifest_with_null_layers_is_pushed_and_pulled(kraken: str) -> None:
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        node = cluster.start().nodes[0]
        config = {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": node.push_blob("app", b"{}"), "size": 2}
        for layers, status in (("none", 400), (None, 201)):
            body = json.dumps({"schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": config, "layers": layers}).encode()
            assert node.registry("PUT", "/v2/app/manifests/v1", body=body, headers={"Content-Type": OCI_MANIFEST}).status == status
        assert cluster.agents[0].pull_manifest("app", "v1").body == body
