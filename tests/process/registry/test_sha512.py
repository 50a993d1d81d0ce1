"""An image whose every digest is a SHA-512: pushed to one node, pulled from others and through an agent, also while no node answers."""
import hashlib
import json

import pytest

from tests.support.harness import OCI_MANIFEST, Cluster, digest_of, random_bytes, wait_for

OCI_INDEX = "application/vnd.oci.image.index.v1+json"


def sha512_of(content):
    return "sha512:" + hashlib.sha512(content).hexdigest()


def push_blob(node, repository, content, begin="?digest-algorithm=sha512", chunks=1):
    begun = node.registry("POST", f"/v2/{repository}/blobs/uploads/{begin}", body=b"")
    assert begun.status == 202, begun
    location = begun.headers["Location"]
    step = len(content) // chunks + 1
    for at in range(0, len(content), step):
        sent = node.registry("PATCH", location, body=content[at:at + step])
        assert sent.status == 202, sent
    name = sha512_of(content)
    for _ in range(2):  # the first answer may have been lost
        done = node.registry("PUT", f"{location}?digest={name}", body=b"")
        assert done.status == 201 and done.headers["Docker-Content-Digest"] == name, (done, dict(done.headers))
    return name


def manifest(config, layers, subject=None):
    def described(kind, content):
        return {"mediaType": kind, "digest": sha512_of(content), "size": len(content)}
    body = {"schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": described("application/vnd.oci.image.config.v1+json", config),
            "layers": [described("application/vnd.oci.image.layer.v1.tar", layer) for layer in layers]}
    if subject:
        body["subject"] = described(OCI_MANIFEST, subject)
        body["artifactType"] = "application/x-signature"
    return json.dumps(body).encode()


def put(node, reference, body, kind=OCI_MANIFEST, repository="r/app"):
    return node.registry("PUT", f"/v2/{repository}/manifests/{reference}", body=body, headers={"Content-Type": kind})


def index(children):
    described = [{"mediaType": OCI_MANIFEST, "digest": sha512_of(child), "size": len(child)} for child in children]
    return json.dumps({"schemaVersion": 2, "mediaType": OCI_INDEX, "manifests": described}).encode()


@pytest.mark.sanitized
def test_an_image_that_is_named_by_sha512_throughout(kraken):
    with Cluster(kraken, nodes=3, agents=1, agent_yaml="  cache_cleanup:\n    ttl: 24h\n") as cluster:
        cluster.start()
        first, second, third = cluster.nodes
        agent = cluster.agents[0]
        config, layer, other = b'{"architecture":"amd64","os":"linux"}', random_bytes(9_000_001, 1), random_bytes(70_000, 2)
        image = manifest(config, [layer, other])
        missing = put(first, sha512_of(image), image)
        assert missing.status == 400 and sha512_of(layer) in missing.body.decode(), missing
        push_blob(first, "r/app", config)
        push_blob(first, "r/app", layer, chunks=3)
        push_blob(second, "r/app", other, begin="")  # which nobody said beforehand
        assert put(first, f"{sha512_of(image)}?tag=v1&tag=v2", image).headers.get_all("OCI-Tag"), "tags of a push by digest"

        for server in (second, third, agent):
            for reference in ("v1", "v2", sha512_of(image)):
                answer = server.pull_manifest("r/app", reference)
                assert answer.status == 200 and answer.body == image, answer
                assert answer.headers["Docker-Content-Digest"] == sha512_of(image), (server.name, reference, dict(answer.headers))
            assert server.pull_manifest("r/app", digest_of(image)).headers["Docker-Content-Digest"] == digest_of(image)
            for content in (config, layer, other):
                assert server.pull_blob("r/app", sha512_of(content)) == content
                assert server.pull_blob("r/app", digest_of(content)) == content, "there is one copy, under its SHA-256"
            for path in (f"manifests/{sha512_of(image)}", f"blobs/{sha512_of(layer)}"):
                head = server.registry("HEAD", f"/v2/r/app/{path}")
                assert head.status == 200 and path.endswith(head.headers["Docker-Content-Digest"]), (server.name, path, head)
            assert server.registry("GET", f"/v2/r/app/blobs/{sha512_of(b'nothing')}").status == 404
            assert server.registry("GET", "/v2/r/app/blobs/sha384:00").status == 400
        assert third.registry("POST", f"/v2/r/copy/blobs/uploads/?from=r/app&mount={sha512_of(layer)}", body=b"").status == 201

        unknown = put(second, "all", index([image, b"{}"]), OCI_INDEX)
        assert unknown.status == 400 and [error["detail"]["digest"] for error in unknown.json()["errors"]] == [sha512_of(b"{}")], unknown
        both = index([image])
        assert put(second, sha512_of(both), both, OCI_INDEX).status == 201
        for server in (third, agent):
            children = server.pull_manifest("r/app", sha512_of(both)).json()["manifests"]
            assert [server.pull_manifest("r/app", child["digest"]).body for child in children] == [image]

        signature = manifest(config, [], subject=image)
        signed = put(second, sha512_of(signature), signature)
        assert signed.status == 201 and signed.headers["OCI-Subject"] == sha512_of(image), (signed, dict(signed.headers))
        for server in (first, third, agent):
            listed = server.registry("GET", f"/v2/r/app/referrers/{sha512_of(image)}")
            assert [entry["digest"] for entry in listed.json()["manifests"]] == [sha512_of(signature)], listed

        # Pushed again as everybody does, a tag answers as everybody expects.
        assert put(third, "v2", image).headers["Docker-Content-Digest"] == digest_of(image)
        assert first.pull_manifest("r/app", "v2").headers["Docker-Content-Digest"] == digest_of(image)
        assert first.pull_manifest("r/app", "v1").headers["Docker-Content-Digest"] == sha512_of(image)

        assert agent.stop() == 0
        agent.start()
        cluster.wait_ready([agent])
        for node in cluster.nodes:
            node.kill()
        assert wait_for(lambda: agent.pull_manifest("r/app", sha512_of(image)).status == 200, 30, "a pull without nodes")
        assert agent.pull_blob("r/app", sha512_of(layer)) == layer
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready(cluster.nodes)
        for node in cluster.nodes:
            assert node.pull_manifest("r/app", "v1").headers["Docker-Content-Digest"] == sha512_of(image), node.name
            assert node.pull_blob("r/app", sha512_of(layer)) == layer


def statuses(nodes, repository, kind, content):
    """Of both names, on every node, for GET and HEAD: one status, if none contradicts another."""
    return {node.registry(method, f"/v2/{repository}/{kind}/{name}").status
            for node in nodes for method in ("GET", "HEAD") for name in (sha512_of(content), digest_of(content))}


@pytest.mark.shared(profile=Cluster)
def test_what_is_deleted_under_one_name_is_gone_under_both(cluster, team):
    nodes, repository = cluster.nodes, f"{team}/app"
    first, second, _ = nodes

    def delete(kind, name):
        return second.registry("DELETE", f"/v2/{repository}/{kind}/{name}")

    blob = random_bytes(100_000, team)
    for name in (sha512_of(blob), digest_of(blob)):
        push_blob(first, repository, blob)
        assert statuses(nodes, repository, "blobs", blob) == {200}
        deleted = delete("blobs", name)
        assert deleted.status == 202 and deleted.headers["Docker-Content-Digest"] == name, (deleted, dict(deleted.headers))
        assert statuses(nodes, repository, "blobs", blob) == {404}
        assert delete("blobs", sha512_of(blob)).status == delete("blobs", digest_of(blob)).status == 404
        assert first.pull_blob(f"{team}/other", sha512_of(blob)) == blob, "it is another repository's still"
    assert first.push_blob(repository, blob) == digest_of(blob)
    assert statuses(nodes, repository, "blobs", blob) == {200}, "its names stay, whichever it comes back by"

    image = manifest(blob, [])
    for name in (sha512_of(image), digest_of(image)):
        assert put(first, f"{sha512_of(image)}?tag=v1", image, repository=repository).status == 201
        assert statuses(nodes, repository, "manifests", image) == {200}
        refused = delete("blobs", sha512_of(blob))
        assert refused.status == 405 and refused.json()["errors"][0]["detail"]["digest"] == sha512_of(blob), refused
        assert delete("manifests", name).status == 202
        assert statuses(nodes, repository, "manifests", image) == {404}
        assert first.pull_manifest(repository, "v1").status == 404
        assert delete("manifests", sha512_of(image)).status == delete("manifests", digest_of(image)).status == 404
    assert delete("blobs", sha512_of(blob)).status == 202


@pytest.mark.shared(profile=Cluster)
def test_wrong_and_unknown_digests_are_refused_and_store_nothing(cluster, team):
    node, repository = cluster.nodes[0], f"{team}/app"
    content, other = f"what {team} sends".encode(), f"what {team} said".encode()
    image = manifest(content, [])
    uploads = f"/v2/{repository}/blobs/uploads/"
    begun = [node.registry("POST", uploads + query, body=b"").headers["Location"] for query in ("", "?digest-algorithm=sha512")]
    wrong = [node.registry("POST", f"{uploads}?digest={sha512_of(other)}", body=content),
             *(node.registry("PUT", f"{location}?digest={sha512_of(other)}", body=content) for location in begun),
             put(node, sha512_of(other), image, repository=repository),
             node.registry("POST", f"{uploads}?digest=sha384:{'0' * 96}", body=content),
             put(node, "sha384:" + "0" * 96, image, repository=repository)]
    for answer in wrong:
        assert answer.status == 400 and answer.json()["errors"][0]["code"] == "DIGEST_INVALID", wrong
    unknown = node.registry("POST", uploads + "?digest-algorithm=sha384", body=b"")
    assert unknown.status == 400 and "expected sha256 or sha512" in unknown.body.decode(), unknown
    assert statuses([node], repository, "blobs", content) == statuses([node], repository, "blobs", other) == {404}
    assert statuses([node], repository, "manifests", image) == {404}


def test_an_index_may_lack_images_where_it_is_allowed_to(kraken):
    with Cluster(kraken, node_yaml='registry:\n  sparse_indexes: ["r/app"]\n') as cluster:
        first, second, third = cluster.start().nodes
        here, left_out = (manifest(config, []) for config in (b"{}", b"{ }"))
        push_blob(first, "r/app", b"{}")
        assert put(first, sha512_of(here), here).status == 201
        both = index([here, left_out])
        assert put(second, sha512_of(both), both, OCI_INDEX).status == 201
        assert [third.pull_manifest("r/app", sha512_of(image)).status for image in (here, left_out)] == [200, 404]
        push_blob(first, "r/app", b"{ }")
        assert put(first, sha512_of(left_out), left_out).status == 201
        assert third.pull_manifest("r/app", sha512_of(left_out)).body == left_out
