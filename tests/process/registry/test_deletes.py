"""What a repository deletes is gone there at once, and nobody else notices."""
import threading

import pytest

from tests.support.harness import Cluster, digest_of, random_bytes


def delete(node, repository, digest, kind="blobs"):
    return node.registry("DELETE", f"/v2/{repository}/{kind}/{digest}")


def status_of(node, repository, digest):
    got = node.registry("GET", f"/v2/{repository}/blobs/{digest}").status
    assert node.registry("HEAD", f"/v2/{repository}/blobs/{digest}").status == got
    return got


@pytest.mark.shared(profile=Cluster)
def test_a_blob_is_deleted_from_one_repository(cluster, team):
    first, second, third = cluster.nodes
    content = random_bytes(300_000, team)
    digest = first.push_blob(f"{team}/a", content)
    deleted = delete(second, f"{team}/a", digest)
    assert (deleted.status, deleted.headers["Docker-Content-Digest"]) == (202, digest), deleted
    assert [status_of(node, f"{team}/a", digest) for node in cluster.nodes] == [404, 404, 404]
    assert delete(third, f"{team}/a", digest).status == 404
    assert third.pull_blob(f"{team}/b", digest) == content

    # A mount from where it was deleted is an upload like any other, and one from elsewhere brings it back.
    mount = f"/v2/{team}/c/blobs/uploads/?mount={{}}&from={team}/{{}}"
    assert first.registry("POST", mount.format(digest, "a"), body=b"").status == 202
    back = f"/v2/{team}/a/blobs/uploads/?mount={{}}&from={team}/{{}}"
    assert first.registry("POST", back.format(digest, "b"), body=b"").status == 201
    assert second.pull_blob(f"{team}/a", digest) == content

    # So does a push.
    assert delete(first, f"{team}/a", digest).status == 202
    assert second.push_blob(f"{team}/a", content) == digest
    assert third.pull_blob(f"{team}/a", digest) == content


@pytest.mark.shared(profile=Cluster)
def test_an_image_is_deleted_and_pushed_again(cluster, team):
    """Its manifest, then its layers, as clients do; another repository with the same layers keeps its image."""
    first, second, third = cluster.nodes
    layers = [random_bytes(200_000, seed) for seed in (2, 3)]
    manifest, _ = first.push_image(f"{team}/a", "v1", layers)
    assert second.push_image(f"{team}/b", "v1", layers)[0] == manifest
    refused = delete(third, f"{team}/a", digest_of(layers[0]))
    assert refused.status == 405, refused
    assert refused.json()["errors"][0]["code"] == "DENIED" and manifest in refused.json()["errors"][0]["message"], refused
    for _ in range(3):
        assert delete(first, f"{team}/a", manifest, "manifests").status == 202
        for layer in layers:
            assert delete(second, f"{team}/a", digest_of(layer)).status == 202
            assert status_of(third, f"{team}/a", digest_of(layer)) == 404
        assert third.push_image(f"{team}/a", "v1", layers)[0] == manifest
        for layer in layers:
            assert first.pull_blob(f"{team}/a", digest_of(layer)) == layer
    assert digest_of(third.pull_manifest(f"{team}/b", "v1").body) == manifest
    assert third.pull_blob(f"{team}/b", digest_of(layers[0])) == layers[0]


@pytest.mark.shared(profile=Cluster)
def test_a_push_that_was_told_that_a_layer_is_there_may_name_it(cluster, team):
    """While another repository deletes the layer, again and again."""
    first, second, _ = cluster.nodes
    layer = random_bytes(100_000, team)
    first.push_blob(f"{team}/a", layer)
    end, deleted = threading.Event(), []

    def keep_deleting():
        while not end.is_set():
            deleted.append(delete(first, f"{team}/a", digest_of(layer)).status)
            first.push_blob(f"{team}/a", layer)

    deleting = threading.Thread(target=keep_deleting)
    deleting.start()
    try:
        for number in range(30):
            assert second.registry("HEAD", f"/v2/{team}/b/blobs/{digest_of(layer)}").status == 200
            config = b'{"number": %d}' % number
            config_digest = second.push_blob(f"{team}/b", config)
            second.push_manifest(f"{team}/b", f"v{number}", (config_digest, len(config)), [(digest_of(layer), len(layer))])
    finally:
        end.set()
        deleting.join()
    assert set(deleted) == {202}, deleted
