"""Go clients write an empty list as null."""

import json

import pytest

from tests.support.harness import OCI_MANIFEST, Cluster


@pytest.mark.shared(profile=Cluster)
def test_a_manifest_with_null_layers_is_pushed_and_pulled(cluster: Cluster, team: str) -> None:
    node = cluster.nodes[0]
    config = {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": node.push_blob(f"{team}/app", b"{}"), "size": 2}
    for layers, status in (("none", 400), (None, 201)):
        body = json.dumps({"schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": config, "layers": layers}).encode()
        assert node.registry("PUT", f"/v2/{team}/app/manifests/v1", body=body, headers={"Content-Type": OCI_MANIFEST}).status == status
    assert cluster.agents[0].pull_manifest(f"{team}/app", "v1").body == body
