"""Whatever a tag reaches can be pulled from every node, whichever way the tag came; or the push is refused, so that its sender tries again."""
import json
import os

import pytest

from tests.support.harness import Cluster, digest_of, image_manifest, random_bytes, request, wait_for

OCI_INDEX = "application/vnd.oci.image.index.v1+json"
DOCKER_LIST = "application/vnd.docker.distribution.manifest.list.v2+json"
OCI_MANIFEST = "application/vnd.oci.image.manifest.v1+json"
UNKNOWN = "MANIFEST_BLOB_UNKNOWN"


class Image:
    """Of one platform: its blobs by digest, the manifest among them."""

    def __init__(self, platform, seed):
        config = json.dumps({"os": "linux", "architecture": platform, "seed": seed}).encode()
        self.platform = platform
        self.layers = [random_bytes(150_000, f"{seed} {platform} {number}") for number in range(2)]
        self.manifest = image_manifest((digest_of(config), len(config)), [(digest_of(layer), len(layer)) for layer in self.layers])
        self.digest = digest_of(self.manifest)
        self.parts = [config, *self.layers]


def index_of(children, media_type=OCI_INDEX, child_type=OCI_MANIFEST):
    """Over images, or over indexes as bytes."""
    def entry(child):
        body, platform = (child, "any") if isinstance(child, bytes) else (child.manifest, child.platform)
        return {"mediaType": child_type, "digest": digest_of(body), "size": len(body), "platform": {"os": "linux", "architecture": platform}}
    return json.dumps({"schemaVersion": 2, "mediaType": media_type, "manifests": [entry(child) for child in children]}).encode()


def put_manifest(node, repository, reference, body, media_type=OCI_INDEX):
    return node.registry("PUT", f"/v2/{repository}/manifests/{reference}", body=body, headers={"Content-Type": media_type})


def upload(node, content, namespace="TODO"):
    """To the origin, as stock's proxy and origins do. The proxy's namespace is that word."""
    digest = digest_of(content)
    blobs = f"/namespace/{namespace.replace('/', '%2F').replace(':', '%3A')}/blobs/{digest}/uploads"
    begun = node.origin("POST", blobs, body=b"")
    if begun.status == 409:
        return digest
    assert begun.status == 200, begun
    session = begun.headers["Location"]
    sent = node.origin("PATCH", f"{blobs}/{session}", body=content, headers={"Content-Range": f"0-{len(content)}"})
    assert sent.status == 200, sent
    ended = node.origin("PUT", f"{blobs}/{session}")
    assert ended.status in (200, 409), ended
    return digest


def pull_everything(cluster, repository, reference, body, images):
    """Each platform through each node and agent, as a client does: tag, manifest by digest, config and layers."""
    for process in cluster.nodes + cluster.agents:
        top = process.pull_manifest(repository, reference)
        assert (top.status, top.body) == (200, body), (process.name, top)
        for image in images:
            manifest = process.pull_manifest(repository, image.digest)
            assert (manifest.status, manifest.body) == (200, image.manifest), (process.name, image.platform, manifest)
            for part in image.parts:
                assert process.pull_blob(repository, digest_of(part)) == part, (process.name, image.platform)


def nothing_there(cluster, repository, reference, digest):
    for node in cluster.nodes:
        assert node.pull_manifest(repository, reference).status == 404, node.name
        assert node.pull_manifest(repository, digest).status == 404, node.name


@pytest.mark.shared(profile=Cluster)
def test_an_index_names_images_of_another_repository(cluster, team):
    first, second, third = cluster.nodes
    images = [Image(platform, 1) for platform in ("amd64", "arm64")]
    for image in images:
        for part in image.parts:
            first.push_blob(f"{team}/source", part)
        assert put_manifest(first, f"{team}/source", image.platform, image.manifest, OCI_MANIFEST).status == 201
    body = index_of(images)
    assert put_manifest(second, f"{team}/app", "v1", body).status == 201
    pull_everything(cluster, f"{team}/app", "v1", body, images)

    # A list of docker's that names an index, by digest and with a tag.
    outer = index_of([body], DOCKER_LIST, OCI_INDEX)
    assert put_manifest(third, f"{team}/outer", f"{digest_of(outer)}?tag=v1", outer, DOCKER_LIST).status == 201
    pull_everything(cluster, f"{team}/outer", "v1", outer, images)
    assert second.pull_manifest(f"{team}/outer", digest_of(body)).body == body

    # The source may go.
    for image in images:
        assert first.registry("DELETE", f"/v2/{team}/source/manifests/{image.digest}").status == 202
    pull_everything(cluster, f"{team}/app", "v1", body, images)

    # What nobody has is named, and the push can be repeated when it is there.
    late = Image("riscv64", 1)
    body = index_of([*images, late])
    refused = put_manifest(first, f"{team}/app", "v2", body)
    assert refused.status == 400, refused
    assert [(error["code"], error["detail"]["digest"]) for error in refused.json()["errors"]] == [(UNKNOWN, late.digest)], refused
    nothing_there(cluster, f"{team}/app", "v2", digest_of(body))
    for part in late.parts:
        second.push_blob(f"{team}/app", part)
    assert put_manifest(second, f"{team}/app", late.digest, late.manifest, OCI_MANIFEST).status == 201
    assert put_manifest(third, f"{team}/app", "v2", body).status == 201
    pull_everything(cluster, f"{team}/app", "v2", body, [*images, late])


@pytest.mark.shared(profile=Cluster)
def test_an_image_is_named_again_without_a_read(cluster, team):
    node = cluster.nodes[0]
    image, _ = node.push_image(f"{team}/app", "v0", [team.encode()])
    assert node.put_tag(f"{team}/app:v1", image).status == 200
    before = node.metric("kr_raft_applied_flushes_total")
    for i in range(300):
        assert node.put_tag(f"{team}/app:again{i}", image).status == 200
    assert node.metric("kr_raft_applied_flushes_total") - before < 150, "each put made the store take what was applied"

    # That it is known as an image does not make it a manifest of a repository.
    assert node.put_tag(f"{team}/other:v1", image).status == 200
    assert digest_of(node.registry("GET", f"/v2/{team}/other/manifests/{image}", headers={"Accept": OCI_MANIFEST}).body) == image


@pytest.mark.shared(profile=Cluster)
def test_a_stock_proxy_pushes_an_index(cluster, team):
    """Blobs and manifests to an origin, then the tag to a build-index: nobody has said that the children are manifests."""
    first, second, third = cluster.nodes
    images = [Image(platform, 2) for platform in ("amd64", "arm64")]
    for image in images:
        for part in [*image.parts, image.manifest]:
            upload(first, part)
    body = index_of(images)
    upload(second, body)
    assert third.put_tag(f"{team}/app:v1", digest_of(body)).status == 200
    pull_everything(cluster, f"{team}/app", "v1", body, images)

    # Again, after the repository deleted all of it: the proxy does not say for whom it pushes.
    for digest in (digest_of(body), *(image.digest for image in images)):
        assert first.registry("DELETE", f"/v2/{team}/app/manifests/{digest}").status == 202
    parts = [body, *(part for image in images for part in [*image.parts, image.manifest])]
    for part in parts:
        assert second.registry("DELETE", f"/v2/{team}/app/blobs/{digest_of(part)}").status == 202
    for part in parts:
        upload(third, part)
    assert first.put_tag(f"{team}/app:v1", digest_of(body)).status == 200
    pull_everything(cluster, f"{team}/app", "v1", body, images)


@pytest.mark.shared(profile=Cluster)
def test_a_stock_build_index_replicates_an_index(cluster, team):
    """Stock sends an index with its children and without their layers. Its task is tried again after any answer but 200."""
    first, second, third = cluster.nodes
    images = [Image(platform, 3) for platform in ("amd64", "arm64")]
    body = index_of(images)
    for part in (*(image.manifest for image in images), body):
        upload(first, part, f"{team}/app:v1")
    put = f"/tags/{team}%2Fapp:v1/digest/{digest_of(body)}"
    for node in cluster.nodes:
        refused = node.put_tag(f"{team}/app:v1", digest_of(body))
        assert refused.status == 500 and b"missing dependency sha256:" in refused.body, refused
        # It asks first whether the tag is there, and is done if so.
        assert request("HEAD", node.host, 15004, put.split("/digest")[0]).status == 404
    # A neighbour's duplicate is repeated after 503, and not after 500.
    duplicate = request("PUT", second.host, 15004, "/internal/duplicate" + put, body=b'{"delay":0}')
    assert duplicate.status == 503, duplicate
    nothing_there(cluster, f"{team}/app", "v1", digest_of(body))

    # The layers come with the tags of the single platforms.
    for image in images:
        for part in image.parts:
            upload(third, part, f"{team}/app:{image.platform}")
        assert first.put_tag(f"{team}/app:{image.platform}", image.digest).status == 200
    assert second.put_tag(f"{team}/app:v1", digest_of(body)).status == 200
    pull_everything(cluster, f"{team}/app", "v1", body, images)


def test_a_layer_that_every_disk_has_lost_is_pushed_again(kraken):
    with Cluster(kraken, nodes=1) as cluster:
        node = cluster.start().nodes[0]
        layer, config = random_bytes(100_000, 5), b"{}"
        image, _ = node.push_image("team/app", "v1", [layer])
        node.push_blob("team/app", config)
        blob = f"/v2/team/app/blobs/{digest_of(layer)}"
        os.remove(node.blob_file(digest_of(layer)))
        assert node.registry("GET", blob).status == 503
        # As clients ask before they push: 200 would keep them from sending it.
        wait_for(lambda: node.registry("HEAD", blob).status == 404, 30, "whoever pushes is told that the layer is not there")
        assert node.registry("POST", f"/v2/team/b/blobs/uploads/?mount={digest_of(layer)}&from=team/app", body=b"").status == 202
        body = image_manifest((digest_of(config), len(config)), [(digest_of(layer), len(layer))])
        refused = put_manifest(node, "team/app", "v2", body, OCI_MANIFEST)
        assert refused.status == 400 and [error["detail"]["digest"] for error in refused.json()["errors"]] == [digest_of(layer)], refused
        assert node.registry("GET", blob).status == 503, "to a reader it is trouble"

        node.push_blob("team/app", layer)
        assert put_manifest(node, "team/app", "v2", body, OCI_MANIFEST).status == 201
        assert node.pull_blob("team/app", digest_of(layer)) == layer
        assert digest_of(node.pull_manifest("team/app", "v1").body) == image


@pytest.mark.shared(profile=Cluster)
def test_what_an_index_lists_is_deleted_after_it(cluster, team):
    first, second, _ = cluster.nodes
    image, _ = first.push_image(f"{team}/app", "amd64", [random_bytes(1000, team)])
    body = json.dumps({"schemaVersion": 2, "manifests": [{"mediaType": OCI_MANIFEST, "digest": image, "size": len(first.pull_manifest(f"{team}/app", image).body)}]}).encode()
    assert put_manifest(first, f"{team}/app", "v1", body, OCI_INDEX).status == 201
    delete = lambda digest: second.registry("DELETE", f"/v2/{team}/app/manifests/{digest}")
    refused = delete(image)
    assert (refused.status, refused.json()["errors"][0]["code"]) == (405, "DENIED") and digest_of(body) in refused.json()["errors"][0]["message"], refused
    assert first.pull_manifest(f"{team}/app", "amd64").status == 200
    assert [delete(digest_of(body)).status, delete(image).status, delete(image).status] == [202, 202, 404]


def test_platforms_that_were_left_out(kraken):
    with Cluster(kraken, node_yaml='registry:\n  sparse_indexes: ["mirror/**"]\n') as cluster:
        first, second, third = cluster.start().nodes
        here, left_out = Image("amd64", 4), Image("arm64", 4)
        for part in here.parts:
            first.push_blob("mirror/app", part)
        assert put_manifest(first, "mirror/app", here.digest, here.manifest, OCI_MANIFEST).status == 201
        body = index_of([here, left_out])
        assert put_manifest(second, "team/app", "v1", body).status == 400
        assert put_manifest(second, "mirror/app", "v1", body).status == 201
        pull_everything(cluster, "mirror/app", "v1", body, [here])
        assert third.pull_manifest("mirror/app", left_out.digest).status == 404
        for part in left_out.parts:
            third.push_blob("mirror/app", part)
        assert put_manifest(third, "mirror/app", left_out.digest, left_out.manifest, OCI_MANIFEST).status == 201
        pull_everything(cluster, "mirror/app", "v1", body, [here, left_out])
