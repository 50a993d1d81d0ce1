"""Two clusters, and other registries, that replicate to each other."""

import json
import socket
import subprocess
import tempfile
import time

from tests.support.harness import (
    OCI_MANIFEST,
    SLACK,
    Cluster,
    Node,
    answers,
    digest_of,
    image_manifest,
    random_bytes,
    request,
    wait_for,
)
from tests.support.harness.registry_server import docker_registry
from tests.support.harness.two_clusters import Two

OCI_INDEX = "application/vnd.oci.image.index.v1+json"


def has(node, repository, reference, digest):
    answer = node.pull_manifest(repository, reference)
    return answer.status == 200 and digest_of(answer.body) == digest


def push(node, repository, reference, body, media_type):
    done = node.registry("PUT", f"/v2/{repository}/manifests/{reference}", body=body, headers={"Content-Type": media_type})
    assert done.status == 201, done
    return digest_of(body)


def push_platform(node, repository, platform, number=0):
    """An image by digest; what an index says of it."""
    layer = node.push_blob(repository, random_bytes(200_000, number))
    config = node.push_blob(repository, platform.encode())
    body = image_manifest((config, len(platform)), [(layer, 200_000)])
    digest = push(node, repository, digest_of(body), body, OCI_MANIFEST)
    return {"mediaType": OCI_MANIFEST, "digest": digest, "size": len(body), "platform": {"os": "linux", "architecture": platform}}


def index_of(images):
    return json.dumps({"schemaVersion": 2, "mediaType": OCI_INDEX, "manifests": images}).encode()


def push_index(node, repository, tag, platforms):
    """Images by digest, then the index under the tag; returns its digest and the images'."""
    images = [push_platform(node, repository, platform, number) for number, platform in enumerate(platforms)]
    return push(node, repository, tag, index_of(images), OCI_INDEX), [image["digest"] for image in images]


def attach(node, repository, subject, content):
    """A referrer of the subject, without a tag of its own."""
    config = node.push_blob(repository, b"{}")
    layer = node.push_blob(repository, content)
    body = json.dumps({"schemaVersion": 2, "mediaType": OCI_MANIFEST, "artifactType": "test/signature",
                       "config": {"mediaType": "application/vnd.oci.empty.v1+json", "digest": config, "size": 2},
                       "layers": [{"mediaType": "text/plain", "digest": layer, "size": len(content)}],
                       "subject": {"mediaType": OCI_INDEX, "digest": subject, "size": 1}}).encode()
    return push(node, repository, digest_of(body), body, OCI_MANIFEST)


def test_a_tag_is_there_with_all_its_content(kraken):
    layers = [random_bytes(3_000_000, 1), b"small"]
    with Two(kraken, ("kraken", None)) as two:
        manifest, digests = two.here.push_image("library/app", "v1", layers)
        wait_for(lambda: has(two.there, "library/app", "v1", manifest), 20, "the tag is there")
        for digest, layer in zip(digests, layers):
            assert two.there.pull_blob("library/app", digest) == layer
        assert two.there.pull_manifest("library/app", "v1").headers["Content-Type"] == OCI_MANIFEST


def test_a_layer_is_mounted_from_a_repository_that_this_process_has_not_replicated(kraken):
    layers = [random_bytes(3_000_000, 1)]
    with Two(kraken, ("kraken", None), match="^library/") as two:
        two.here.push_image("a/unreplicated", "v1", layers)
        first, _ = two.here.push_image("library/first", "v1", layers)
        wait_for(lambda: has(two.there, "library/first", "v1", first), 20, "the first image is there")
        two.here.stop()
        two.here.start()
        two.here.cluster.wait_ready()
        second, _ = two.here.push_image("library/second", "v1", layers)
        wait_for(lambda: has(two.there, "library/second", "v1", second), 20, "the second image is there")
        assert two.here.metric("kraken_replication_sent_bytes_total") < len(layers[0])


def test_platforms_signatures_and_moved_tags_arrive_and_then_both_are_silent(kraken):
    with Two(kraken) as two:
        index, images = push_index(two.here, "library/app", "v1", ["amd64", "arm64"])
        signature = attach(two.here, "library/app", index, b"signed")
        bill = attach(two.here, "library/app", images[0], b"what is in it")
        wait_for(lambda: has(two.there, "library/app", "v1", index), 20, "the index is there")
        for digest in [*images, signature, bill]:
            wait_for(lambda digest=digest: has(two.there, "library/app", digest, digest), 20, f"{digest} is there")
        listed = two.there.registry("GET", f"/v2/library/app/referrers/{index}").json()["manifests"]
        assert [one["digest"] for one in listed] == [signature]
        # Moved on the other side, and back on this one.
        moved, _ = two.there.push_image("library/app", "v1", [b"newer"])
        wait_for(lambda: has(two.here, "library/app", "v1", moved), 20, "the moved tag is here")
        again, _ = two.here.push_image("library/app", "v1", [b"newest"])
        wait_for(lambda: has(two.there, "library/app", "v1", again), 20, "the tag that moved again is there")
        two.wait_silent()
        assert has(two.here, "library/app", "v1", again)
        assert two.here.metric("kraken_replication_conflicts_total") + two.there.metric("kraken_replication_conflicts_total") == 0
        assert two.here.metric("kraken_replication_waiting") == 0


def test_pushes_of_one_tag_on_both_sides_of_a_cut_link_end_with_the_later_one(kraken):
    with Two(kraken) as two:
        first, _ = two.here.push_image("library/app", "v1", [b"first"])
        wait_for(lambda: has(two.there, "library/app", "v1", first), 20, "the tag is there")
        for link in two.links:
            link.cut()
        lost, _ = two.here.push_image("library/app", "v1", [b"here"])
        kept, _ = two.there.push_image("library/app", "v1", [b"there"])
        for node in (two.here, two.there):
            wait_for(lambda node=node: "remote_fails" in node.log_text(), 20, "the cut is noticed")
        for link in two.links:
            link.mend()
        wait_for(lambda: has(two.here, "library/app", "v1", kept), 30, "the later push is here too")
        two.wait_silent()
        assert has(two.there, "library/app", "v1", kept)
        assert has(two.here, "library/app", lost, lost), "what was replaced can be pulled by its digest"
        said = [problem["text"] for node in (two.here, two.there) for problem in node.status()["problems"] if problem["code"] == "conflict"]
        assert said and all(kept in text and lost in text for text in said), said
        assert "remote_works" in two.there.log_text()


def test_a_kraken_under_the_name_of_any_registry_has_versions_too(kraken):
    with Two(kraken, more=", type: registry") as two:
        for link in two.links:
            link.cut()
        two.here.push_image("library/app", "v1", [b"here"])
        kept, _ = two.there.push_image("library/app", "v1", [b"there"])
        for link in two.links:
            link.mend()
        wait_for(lambda: has(two.here, "library/app", "v1", kept), 30, "the later push is here too")
        two.wait_silent()
        assert has(two.there, "library/app", "v1", kept)


def test_a_remote_that_is_away_gets_the_latest_value_when_it_is_back(kraken):
    with Two(kraken, ("kraken", None)) as two:
        two.there.kill()
        for number in range(10):
            manifest, _ = two.here.push_image("library/app", "latest", [str(number).encode()])
        other, _ = two.here.push_image("library/other", "v1", [b"other"])

        def shown():
            remote = two.here.status()["remotes"][0]
            return remote["waiting"] >= 2 and remote["lag_s"] > 0 and any("error" in late for late in remote["oldest"])
        wait_for(shown, 20, "status says what waits, and why")
        words = subprocess.run([kraken, "status", "--host", two.here.host], capture_output=True, text=True, check=False).stdout
        assert "Remote: there: " in words and "library/app:latest" in words, words
        two.there.start()
        wait_for(lambda: two.there.is_ready() and has(two.there, "library/app", "latest", manifest), 40, "the last value is there")
        wait_for(lambda: has(two.there, "library/other", "v1", other), 20, "the other one, too")
        wait_for(lambda: two.here.status()["remotes"][0]["waiting"] == 0, 20, "nothing waits")


def silent_remote(two):
    """One more remote of `here`, which takes connections and says nothing. Before the clusters start."""
    silent = socket.create_server((f"{two.clusters[0].subnet.prefix}.101", 0))
    address = f"http://{silent.getsockname()[0]}:{silent.getsockname()[1]}"
    two.clusters[0].node_yaml = two.clusters[0].node_yaml.replace("remotes: {", f"remotes: {{silent: {{address: '{address}', match: [.*]}}, ")
    two.clusters[0].write_config(two.here)
    return silent


def test_a_remote_that_never_answers_holds_up_no_other(kraken):
    two = Two(kraken, ("kraken", None))
    with silent_remote(two), two:
        for number in range(20):
            manifest, _ = two.here.push_image(f"library/app{number}", "v1", [str(number).encode()])
        wait_for(lambda: has(two.there, "library/app19", "v1", manifest), 15, "the last tag is there")
        wait_for(lambda: two.here.metric("kraken_replication_waiting", remote="silent") == 20, 15, "all wait for the silent one")


def test_replicate_sends_what_was_pushed_before_there_was_a_remote(kraken):
    with Two(kraken, ("kraken", None), match="^library/") as two:
        configuration = two.clusters[0].node_yaml
        two.here.kill()
        two.clusters[0].node_yaml = ""
        two.clusters[0].write_config(two.here)
        two.clusters[0].start()
        manifest, _ = two.here.push_image("library/app", "v1", [b"old"])
        two.here.push_image("private/app", "v1", [b"private"])
        unnamed = two.here.push_taggable("library/unnamed", b"without a tag")
        two.here.kill()
        two.clusters[0].node_yaml = configuration
        two.clusters[0].write_config(two.here)
        two.clusters[0].start()
        words = [kraken, "replicate", "--remote", "there", "--host", two.here.host]
        dry = subprocess.run([*words, "--dry-run"], capture_output=True, text=True, check=False)
        assert dry.returncode == 0 and f"library/app:v1: local {manifest}, remote missing" in dry.stdout and "2 differ" in dry.stdout, dry
        assert two.there.pull_manifest("library/app", "v1").status == 404
        assert subprocess.run(words, check=False).returncode == 0
        wait_for(lambda: has(two.there, "library/app", "v1", manifest), 20, "the tag is there")
        wait_for(lambda: has(two.there, "library/unnamed", unnamed, unnamed), 20, "the manifest without a tag is there")
        assert two.there.pull_manifest("private/app", "v1").status == 404
        equal = subprocess.run([*words, "--dry-run"], capture_output=True, text=True, check=False)
        assert equal.returncode == 0 and " 0 differ" in equal.stdout, equal
        unknown = subprocess.run([*words[:3], "nobody", *words[4:]], capture_output=True, text=True, check=False)
        assert unknown.returncode == 5 and "remote nobody is not configured" in unknown.stderr, unknown


def deleted_on_one_side(kraken, more):
    """Whether the other side still has the tag."""
    with Two(kraken, more=more) as two:
        manifest, _ = two.here.push_image("library/app", "v1", [b"layer"])
        wait_for(lambda: has(two.there, "library/app", "v1", manifest), 20, "the tag is there")
        assert two.here.registry("DELETE", "/v2/library/app/manifests/v1").status == 202
        two.wait_silent()
        assert two.here.pull_manifest("library/app", "v1").status == 404
        return has(two.there, "library/app", "v1", manifest)


def test_deletes_go_there_only_where_that_is_asked_for(kraken):
    assert deleted_on_one_side(kraken, "")
    assert not deleted_on_one_side(kraken, ", deletes: true")


def test_a_deleted_manifest_is_deleted_there_with_its_tags(kraken):
    with Two(kraken, ("kraken", None), more=", deletes: true", match=":v") as two:
        manifest, _ = two.here.push_image("library/app", "v1", [b"layer"])
        kept, _ = two.here.push_image("library/app", "v2", [b"another layer"])
        for tag, digest in (("v1", manifest), ("v2", kept)):
            wait_for(lambda tag=tag, digest=digest: has(two.there, "library/app", tag, digest), 20, f"{tag} is there")
        assert two.here.registry("DELETE", f"/v2/library/app/manifests/{manifest}").status == 202
        wait_for(lambda: two.there.pull_manifest("library/app", "v1").status == 404, 20, "its tag is deleted there")
        assert has(two.there, "library/app", "v2", kept)


def test_whatever_a_killed_node_had_to_send_arrives(kraken):
    with Two(kraken, ("kraken", None), nodes=3) as two:
        senders = two.clusters[0].nodes
        pushed = {}
        for number in range(30):
            node = senders[number % 3] if number < 15 else senders[number % 2]
            pushed[f"library/app{number % 10}", f"v{number}"], _ = node.push_image(f"library/app{number % 10}", f"v{number}", [random_bytes(300_000, number)])
            if number == 14:
                senders[2].kill()
        receivers = two.clusters[1].nodes
        for number, ((repository, tag), digest) in enumerate(pushed.items()):
            wait_for(lambda node=receivers[number % 3], what=(repository, tag, digest): has(node, *what), 30, f"{repository}:{tag} is there")


def test_a_large_layer_goes_on_where_the_link_broke(kraken):
    layer = random_bytes(100_000_000, 4)
    with Two(kraken, ("kraken", None)) as two:
        two.links[0].cut_after = 50_000_000
        manifest, digests = two.here.push_image("library/app", "v1", [layer])
        wait_for(lambda: two.links[0].is_cut, 30, "the link broke in the middle")
        two.links[0].mend()
        wait_for(lambda: has(two.there, "library/app", "v1", manifest), 40, "the tag is there")
        assert two.there.pull_blob("library/app", digests[0]) == layer
        assert two.links[0].bytes < 1.3 * len(layer), "it began again"


def put_index(node, tag, images):
    return node.registry("PUT", f"/v2/library/app/manifests/{tag}", body=index_of(images), headers={"Content-Type": OCI_INDEX})


def test_an_index_may_list_images_that_were_pushed_to_a_remote(kraken):
    two = Two(kraken, ("kraken", None), match="^library/")
    with silent_remote(two), two:
        amd, arm = push_platform(two.here, "library/app", "amd64", 1), push_platform(two.there, "library/app", "arm64", 2)
        nested = index_of([push_platform(two.there, "library/app", "riscv64", 3)])
        nested = {"mediaType": OCI_INDEX, "digest": push(two.there, "library/app", digest_of(nested), nested, OCI_INDEX), "size": len(nested)}
        began = time.monotonic()
        done = put_index(two.here, "v1", [amd, arm, nested])
        assert done.status == 201, done
        assert time.monotonic() - began < 4 * SLACK, "it does not wait for the silent one"
        two.links[0].cut()
        assert all(has(two.here, "library/app", one["digest"], one["digest"]) for one in (amd, arm, nested))
        for layer in (random_bytes(200_000, number) for number in (1, 2, 3)):
            assert two.here.pull_blob("library/app", digest_of(layer)) == layer


def test_an_index_of_what_no_remote_has_is_refused_with_the_reason(kraken):
    with Two(kraken, ("kraken", None), match="^library/") as two:
        nowhere = image_manifest((digest_of(b"nowhere"), 7), [])
        nowhere = {"mediaType": OCI_MANIFEST, "digest": digest_of(nowhere), "size": len(nowhere)}
        refused = put_index(two.here, "v1", [nowhere])
        assert refused.status == 400 and b"there does not have it either" in refused.body, refused
        other = two.here.registry("PUT", "/v2/private/app/manifests/v1", body=index_of([nowhere]), headers={"Content-Type": OCI_INDEX})
        assert other.status == 400 and b"there" not in other.body, "nobody hears of what does not go there"
        two.links[0].cut()
        began = time.monotonic()
        refused = put_index(two.here, "v1", [nowhere])
        assert refused.status == 503 and nowhere["digest"].encode() in refused.body and b"there: " in refused.body, refused
        assert time.monotonic() - began < 10 * SLACK
        two.links[0].mend()
        assert put_index(two.here, "v1", [nowhere]).status == 400


def test_any_registry_is_a_remote(kraken):
    layers = [random_bytes(2_000_000, 9), b"small"]
    with tempfile.TemporaryDirectory() as folder, Cluster(kraken, nodes=1) as cluster:
        other = Node(cluster, "node", 9, f"{cluster.subnet.prefix}.201")
        other.registry_port = 5000
        with open(f"{folder}/registry.yml", "w", encoding="utf-8") as file:
            file.write(f"version: 0.1\nstorage: {{filesystem: {{rootdirectory: {folder}/data}}}}\nhttp: {{addr: '{other.host}:5000'}}\n")
        cluster.node_yaml = f"remotes: {{mirror: {{address: 'http://{other.host}:5000', type: registry, match: [^library/]}}}}\n"
        cluster.write_config(cluster.nodes[0])
        cluster.start()
        with subprocess.Popen([docker_registry(folder), "serve", f"{folder}/registry.yml"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as registry:
            try:
                wait_for(lambda: answers(other.host, 5000, "/v2/"), 30, "docker-registry answers")
                node = cluster.nodes[0]
                manifest, digests = node.push_image("library/app", "v1", layers)
                index, _ = push_index(node, "library/app", "all", ["amd64", "arm64"])
                wait_for(lambda: has(other, "library/app", "v1", manifest), 30, "the tag is there")
                wait_for(lambda: has(other, "library/app", "all", index), 30, "the index is there")
                assert [other.pull_blob("library/app", digest) for digest in digests] == layers
                moved, _ = node.push_image("library/second", "v1", layers)
                wait_for(lambda: has(other, "library/second", "v1", moved), 30, "the same layers are mounted")
                assert node.metric("kraken_replication_sent_bytes_total") < 2 * sum(map(len, layers)), "each layer was sent once"
            finally:
                registry.kill()


def test_stocks_protocol_works_in_both_directions(kraken):
    with Two(kraken, ("stock", "kraken")) as two:
        index, images = push_index(two.here, "library/app", "v1", ["amd64", "arm64"])
        wait_for(lambda: has(two.there, "library/app", "v1", index), 20, "the index is there")
        for image in images:
            wait_for(lambda image=image: has(two.there, "library/app", image, image), 20, "its images are there")
        moved, _ = two.there.push_image("library/app", "v1", [b"newer"])
        wait_for(lambda: has(two.here, "library/app", "v1", moved), 20, "the moved tag is here")
        again, _ = two.here.push_image("library/app", "v1", [b"newest"])
        wait_for(lambda: has(two.there, "library/app", "v1", again), 20, "the tag that moved again is there")
        two.wait_silent()
        assert has(two.here, "library/app", "v1", again)
        words = [kraken, "replicate", "--remote", two.links[0].address, "--host", two.here.host, "--dry-run"]
        assert " 0 differ" in subprocess.run(words, capture_output=True, text=True, check=False).stdout


def test_what_a_stock_cluster_sends_is_taken_and_goes_on(kraken):
    """The calls of a stock build-index and its origins, one by one."""
    with Two(kraken, (None, "stock")) as two:
        # `there` gets the tag as from a stock cluster, and has `here` as its remote.
        content = b"pushed the way of stock"
        manifest = image_manifest((digest_of(content), len(content)), [])
        for blob in (content, manifest):
            path = f"/namespace/library%2Fapp:v1/blobs/{digest_of(blob)}/uploads"
            session = two.there.origin("POST", path).headers["Location"]
            assert two.there.origin("PATCH", f"{path}/{session}", body=blob, headers={"Content-Range": f"0-{len(blob)}"}).status == 200
            assert two.there.origin("PUT", f"{path}/{session}").status == 200
        put = request("PUT", two.there.host, 15004, f"/tags/library%2Fapp:v1/digest/{digest_of(manifest)}?replicate=true")
        assert put.status == 200, put
        wait_for(lambda: has(two.here, "library/app", "v1", digest_of(manifest)), 20, "it went on")
        assert request("POST", two.there.host, 15004, "/remotes/tags/library%2Fapp:v1").status == 200
        assert request("POST", two.there.host, 15004, "/remotes/tags/library%2Fapp:v2").status == 404
        # A blob alone, to the origins of the configured remote, and to no others: `there` itself is none.
        alone = two.there.push_blob("library/app", b"alone")
        path = f"/namespace/library%2Fapp:v1/blobs/{alone}/remote"
        assert two.there.origin("POST", f"{path}/{two.here.host}:15002").status == 200
        assert two.here.pull_blob("library/app", alone) == b"alone"
        assert two.there.origin("POST", f"{path}/{two.there.host}:15002").status == 403
        # An index here may list an image that only they have.
        image = push_platform(two.here, "library/app", "arm64", 5)
        assert put_index(two.there, "all", [image]).status == 201
        assert two.there.pull_blob("library/app", digest_of(random_bytes(200_000, 5))) == random_bytes(200_000, 5)
