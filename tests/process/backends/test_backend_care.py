"""What an operator sees and does of backends: blobs that leave full disks, lists, tasks that wait, what is missing there."""

import json
import os
import subprocess
import time

import pytest

from tests.support.harness import Cluster, digest_of, random_bytes, wait_for, wait_until_leaders_rest
from tests.support.harness.object_store import ObjectStore
from tests.support.harness.pulls import check_pull
from tests.support.harness.testfs import PORT, Site


def site(kraken, entry_more="", node_yaml="", agents=0):
    """A cluster whose backend, a testfs, is said to be durable."""
    made = Site(kraken, agents=agents)
    made.cluster.node_yaml = f"{node_yaml}backends:\n  - {{namespace: .*, durable: true, backend: {{testfs: {{addr: '{made.store.host}:{PORT}'}}}}{entry_more}}}\n"
    for process in made.cluster.nodes:
        made.cluster.write_config(process)
    return made


def kraken_json(made, *words):
    command = [made.cluster.kraken, *words, "--host", made.cluster.nodes[0].host, "-o", "json"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def holders(made, digest):
    return sum(node.has_file(digest) for node in made.cluster.nodes)


def stored(made, digest):
    """The object of a blob in the backend."""
    plain = digest.removeprefix("sha256:")
    return os.path.join(made.store.root, "docker/registry/v2/blobs/sha256", plain[:2], plain, "data")


def test_blobs_leave_a_full_disk_and_come_back_when_they_are_read(kraken):
    layers = [random_bytes(size, size) for size in (3_000_000, 2_000_000)]
    digests = [digest_of(layer) for layer in layers]
    # Any disk is fuller than that.
    with site(kraken, node_yaml="  eviction: {above: 1, down_to: 0, interval: 1s}\n", agents=1) as made:
        made.cluster.start()
        manifest, _ = made.cluster.nodes[0].push_image("library/app", "v1", layers)
        time.sleep(3)
        assert [holders(made, digest) for digest in digests] == [3, 3], "nothing leaves that no backend has"
        made.store.start()
        wait_for(lambda: sum(holders(made, digest) for digest in digests) == 0, 60, "the layers leave every disk")
        assert holders(made, manifest) == 3, "what is small stays"
        check_pull(made.cluster.agents[0], "library/app", "v1", manifest, layers)
        check_pull(made.cluster.nodes[1], "library/app", "v1", manifest, layers)
        status = kraken_json(made, "status")
        assert not [why for why in status.get("why", []) if "copy" in json.dumps(why)], status
        # One that the backend has lost stays, and is written there again.
        third = random_bytes(1_500_000, 9)
        made.store.stop()
        newer, _ = made.cluster.nodes[0].push_image("library/app", "v2", [third])
        made.store.start()
        wait_for(lambda: made.store.tag("library/app", "v2") == newer, 60, "v2 is in the backend")
        wait_for(lambda: holders(made, digest_of(third)) == 0, 60, "and leaves the disks")
        check_pull(made.cluster.nodes[2], "library/app", "v2", newer, [third])


def test_what_a_backend_lost_is_found_and_written_again(kraken):
    layer = random_bytes(300_000, 3)
    with site(kraken) as made:
        made.store.start()
        made.cluster.start()
        wait_until_leaders_rest(made.cluster.nodes)  # a task that changes its leader takes a minute longer
        manifest, _ = made.cluster.nodes[0].push_image("library/app", "v1", [layer])
        made.cluster.nodes[0].push_image("library/app", "v2", [b"small"])
        wait_for(lambda: made.store.tag("library/app", "v1") and made.store.tag("library/app", "v2"), 60, "both tags are there")
        # A task that is still running would write the tag again.
        wait_for(lambda: "write_back_tag" not in kraken_json(made, "task", "ls")["kinds"], 200, "the write-back tasks have finished")
        os.unlink(stored(made, digest_of(layer)))
        os.unlink(os.path.join(made.store.root, "docker/registry/v2/repositories/library/app/_manifests/tags/v2/current/link"))
        found = kraken_json(made, "repair", "--backend", "--dry-run")
        assert (found["blobs_lost"], found["tags"], found["tags_missing"]) == (1, 2, 1), found
        assert made.store.tag("library/app", "v2") is None, "nothing was changed"
        assert kraken_json(made, "repair", "--backend")["blobs_lost"] == 1
        wait_for(lambda: os.path.exists(stored(made, digest_of(layer))) and made.store.tag("library/app", "v2"), 60, "both are back")
        found = kraken_json(made, "repair", "--backend")
        assert (found["blobs_lost"], found["tags_missing"], found["error"]) == (0, 0, ""), found
        check_pull(made.cluster.nodes[1], "library/app", "v1", manifest, [layer])


def test_lists_have_what_only_the_backend_has_and_nothing_that_was_deleted(kraken):
    tags = ["1.0", "1.0-rc", "1.0.1", "latest", "old", "v1", "v1-a", "v2"]
    with site(kraken) as made:
        made.store.start()
        made.cluster.start()
        for tag in tags:
            made.cluster.nodes[0].push_image("library/app", tag, [tag.encode()])
        made.cluster.nodes[0].push_image("team/deep/tool", "v1", [b"a tool"])
        wait_for(lambda: all(made.store.tag("library/app", tag) for tag in tags) and made.store.tag("team/deep/tool", "v1"), 60, "all are in the backend")
        made.wipe()
        node = made.cluster.nodes[0]
        assert node.registry("GET", "/v2/library/app/tags/list").json()["tags"] == tags
        made.cluster.nodes[1].push_image("library/app", "pushed", [b"later"])
        made.store.stop()
        assert node.registry("DELETE", "/v2/library/app/manifests/pushed").status == 202
        made.store.start()
        paged, last = [], ""
        while page := node.registry("GET", f"/v2/library/app/tags/list?n=3&last={last}").json()["tags"]:
            assert len(page) <= 3
            paged += page
            last = page[-1]
        assert paged == tags
        assert node.registry("GET", "/v2/_catalog").json()["repositories"] == ["library/app", "team/deep/tool"]
        assert node.registry("GET", "/v2/_catalog?n=1&last=library/app").json()["repositories"] == ["team/deep/tool"]


def test_repositories_are_listed_by_plain_names_too(kraken):
    repositories = ["a", "a-b", "a/b", "library/app", "many", "many-more/one", "tool"]
    with Cluster(kraken, nodes=1) as cluster:
        store = ObjectStore(f"{cluster.subnet.prefix}.200")
        keys = [f"{name}:v1" for name in repositories] + [f"many:t{number}" for number in range(2500)] + [digest_of(name.encode())[7:] for name in repositories]
        store.objects = {key: (b"", {}) for key in keys}
        cluster.node_yaml = f"backends: [{{namespace: .*, backend: {{{store.backend()[1:-1]}, name_path: identity}}}}]\n"
        cluster.write_config(cluster.nodes[0])
        cluster.start()
        catalog = lambda query="": cluster.nodes[0].registry("GET", "/v2/_catalog" + query).json()["repositories"]
        assert catalog() == repositories, catalog()
        paged = []
        while page := catalog(f"?n=2&last={paged[-1] if paged else ''}"):
            paged += page
        assert paged == repositories, paged
        store.close()


@pytest.mark.slow
def test_what_waits_says_why_and_who_must_have_the_backend_waits_too(kraken):
    with site(kraken, entry_more=", must_ready: true", node_yaml="build_index: {write_through: true}\n") as made:
        made.store.start()
        made.cluster.start()
        node = made.cluster.nodes[0]
        manifest, _ = node.push_image("library/app", "v1", [b"a layer"])
        assert made.store.tag("library/app", "v1") == manifest, "write_through: it is there with the answer"
        made.store.stop()
        wait_for(lambda: not node.is_ready(), 30, "the node says that it is not ready")
        began = time.monotonic()
        node.push_image("library/app", "v2", [b"another"])
        assert 25 < time.monotonic() - began < 100, "the push stands all the same"
        waiting = [task for task in kraken_json(made, "task", "ls")["tasks"] if task.get("tag") == "v2"]
        assert len(waiting) == 1 and "refused" in waiting[0]["error"], waiting
        made.store.start()
        wait_for(lambda: made.store.tag("library/app", "v2"), 60, "it arrives")
        wait_for(node.is_ready, 30, "the node is ready")


def test_where_nothing_is_to_be_deleted_a_deleted_tag_stays_hidden(kraken):
    with site(kraken, entry_more=", delete: never") as made:
        made.store.start()
        made.cluster.start()
        manifest, _ = made.cluster.nodes[0].push_image("library/app", "v1", [b"a layer"])
        wait_for(lambda: made.store.tag("library/app", "v1") == manifest, 60, "the tag is in the backend")
        assert made.cluster.nodes[1].registry("DELETE", "/v2/library/app/manifests/v1").status == 202
        wait_for(lambda: not {"write_back_tag", "delete_backend_tag"} & kraken_json(made, "task", "ls")["kinds"].keys(), 200, "the deletion is done with")
        assert made.store.tag("library/app", "v1") == manifest
        assert all(node.pull_manifest("library/app", "v1").status == 404 for node in made.cluster.nodes)
        again, _ = made.cluster.nodes[0].push_image("library/app", "v1", [b"another layer"])
        wait_for(lambda: made.store.tag("library/app", "v1") == again, 60, "what was pushed since is there")


def test_with_delete_all_collected_blobs_leave_the_backend_too(kraken):
    with site(kraken, entry_more=", delete: all", node_yaml="gc: {hold: 2s, grace: 2s}\n") as made:
        made.store.start()
        node = made.cluster.start().nodes[0]
        kept, _ = node.push_image("library/app", "kept", [b"shared"])
        gone, (shared, own) = node.push_image("library/app", "gone", [b"shared", b"its own"])
        wait_for(lambda: made.store.tag("library/app", "gone") and made.store.tag("library/app", "kept"), 60, "both are in the backend")
        assert node.registry("DELETE", f"/v2/library/app/manifests/{gone}").status == 202
        wait_for(lambda: not any(os.path.exists(stored(made, digest)) for digest in (gone, own)), 60, "what was collected has left the backend")
        assert all(os.path.exists(stored(made, digest)) for digest in (kept, shared))
        assert node.registry("GET", f"/v2/library/app/blobs/{own}").status == 404
        assert node.push_image("library/app", "gone", [b"shared", b"its own"])[0] == gone
        assert made.cluster.nodes[1].pull_blob("library/app", own) == b"its own"
        assert node.status()["problems"] == []
