"""What no manifest names any more leaves the disks, online; what a tag reaches never does."""
import json
import random
import subprocess
import threading
import time

import pytest

from tests.support.harness import Cluster, digest_of, random_bytes, wait_for
from tests.support.harness.disks import QUICK, blobs_on_disk, open_removed_files


def delete_manifest(node, repository, digest):
    deleted = node.registry("DELETE", f"/v2/{repository}/manifests/{digest}")
    assert deleted.status == 202, deleted


def run(kraken, node, *words, code=0):
    """`kraken gc ...`; what it printed."""
    done = subprocess.run([kraken, "gc", *words, "--host", node.host], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == code, done
    return done.stdout if code == 0 else done.stderr


@pytest.mark.sanitized
def test_a_deleted_image_goes_and_comes_back(kraken):
    with Cluster(kraken, agents=2, node_yaml=QUICK) as cluster:
        first, second, third = cluster.start().nodes
        shared, own = random_bytes(300_000, 1), random_bytes(2_000_000, 2)
        kept, _ = first.push_image("team/kept", "v1", [shared])
        gone, _ = second.push_image("team/gone", "v1", [shared, own])
        assert cluster.agents[0].pull_blob("team/gone", digest_of(own)) == own
        needs = json.loads(run(kraken, third, "explain", digest_of(shared), "--json"))["needed_by"]
        assert sorted((need["repository"], need["manifest"], need["tags"]) for need in needs) == sorted([("team/kept", kept, ["v1"]), ("team/gone", gone, ["v1"])])

        delete_manifest(third, "team/gone", gone)
        wait_for(lambda: not {digest_of(own), gone} & blobs_on_disk(cluster), 60, "nobody has the files of what was deleted")
        wait_for(lambda: not any(map(open_removed_files, cluster.nodes)), 30, "no seeder keeps their space")
        for node in cluster.nodes:
            assert node.registry("HEAD", f"/v2/team/gone/blobs/{digest_of(own)}").status == 404
            assert node.pull_blob("team/kept", digest_of(shared)) == shared
        assert f"blob {digest_of(own)} not found" in run(kraken, first, "explain", digest_of(own), code=5)
        wait_for(lambda: sum(node.metric("kraken_gc_deleted_total") for node in cluster.nodes) >= 2, 30, "each deletion is counted")
        # The same again, at once.
        assert second.push_image("team/gone", "v1", [shared, own])[0] == gone
        for puller in cluster.nodes + cluster.agents:
            assert digest_of(puller.pull_manifest("team/gone", "v1").body) == gone
            assert puller.pull_blob("team/gone", digest_of(own)) == own


def test_the_command_says_what_waits(kraken):
    """With the usual day of patience."""
    with Cluster(kraken) as cluster:
        first, second, _ = cluster.start().nodes
        layer = random_bytes(150_000, 3)
        manifest, _ = first.push_image("team/a", "v1", [layer])

        def waiting():
            return json.loads(run(kraken, second, "status", "--json"))["waiting"]
        status = json.loads(run(kraken, second, "status", "--json"))
        assert (status["off"], status["hold_s"], status["grace_s"]) == ("", 86400, 86400), status
        wait_for(lambda: waiting()["blobs"] == 0, 30, "this node knows of the manifest")
        assert "tagged v1" in run(kraken, second, "explain", digest_of(layer))

        delete_manifest(first, "team/a", manifest)
        wait_for(lambda: waiting()["blobs"] == 3, 30, "layer, configuration and manifest wait")
        assert waiting()["bytes"] > len(layer) and 86000 < waiting()["next_s"] <= 86400, waiting()
        assert "3 blobs" in run(kraken, second, "status")
        explained = json.loads(run(kraken, second, "explain", digest_of(layer), "--json"))
        assert explained["needed_by"] == [] and 86400 < explained["goes_in_s"] <= 2 * 86400, explained
        assert run(kraken, second, "run", "--dry-run") == run(kraken, second, "run").replace("deleted", "would be deleted") == "0 blobs, 0 B would be deleted\n", "before its time nothing goes"
        assert first.pull_blob("team/a", digest_of(layer)) == layer
        assert "64 hexadecimal digits" in run(kraken, first, "explain", "sha256:12", code=1)


@pytest.mark.shared(profile=Cluster)
def test_what_was_deleted_by_mistake_comes_back(kraken, cluster, team):
    def repo(node, *words, code=0):
        done = subprocess.run([kraken, "repo", *words, "--host", node.host], capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == code, done
        return done.stdout if code == 0 else done.stderr

    first, second, third = cluster.nodes
    layer = random_bytes(100_000, team)
    manifest, _ = first.push_image(f"{team}/a", "v1", [layer])
    other, _ = first.push_image(f"{team}/a", "other", [layer])
    assert first.registry("PUT", f"/v2/{team}/a/manifests/latest", body=second.pull_manifest(f"{team}/a", "v1").body).status == 201
    assert first.registry("DELETE", f"/v2/{team}/a/manifests/v1").status == 202
    assert f"{team}/a:v1 ({manifest}), deleted" in repo(second, "deleted", f"{team}/a")
    assert f"Restored {team}/a:v1: {manifest}, tagged v1" in repo(second, "undelete", f"{team}/a:v1")

    delete_manifest(third, f"{team}/a", manifest)
    assert first.registry("PUT", f"/v2/{team}/a/manifests/latest", body=first.pull_manifest(f"{team}/a", "other").body).status == 201
    assert "v1" in repo(second, "undelete", f"{team}/a@{manifest}")
    for node in cluster.nodes:
        assert [digest_of(node.pull_manifest(f"{team}/a", tag).body) for tag in ("v1", "latest", manifest)] == [manifest, other, manifest]
        assert node.pull_blob(f"{team}/a", digest_of(layer)) == layer
    assert f"{team}/a has no recently deleted tags" in repo(first, "deleted", f"{team}/a")
    assert "references " + other in repo(first, "undelete", f"{team}/a:latest", code=1)
    assert f"tag {team}/a:v9 has no recent deletion to undo" in repo(first, "undelete", f"{team}/a:v9", code=5)


class Images:
    """Pushes images as clients do, pulls them, and deletes them, in a repository of its own."""

    def __init__(self, cluster, number, common):
        self.cluster, self.random = cluster, random.Random(number)
        self.repository, self.common = f"load/{number}", common
        self.pushed = self.pulled = self.begun_again = 0
        self.refused = set()  # an hour long their references hold what they named
        self.error = None

    def push(self, tag, layers):
        """Only what is not there, and again from the beginning where that went meanwhile."""
        config = json.dumps({"tag": tag, "repository": self.repository}).encode()
        for _ in range(50):
            node = self.random.choice(self.cluster.nodes)
            for blob in [*layers, config]:
                if node.registry("HEAD", f"/v2/{self.repository}/blobs/{digest_of(blob)}").status == 404:
                    node.push_blob(self.repository, blob)
            try:
                return node.push_manifest(self.repository, tag, (digest_of(config), len(config)), [(digest_of(layer), len(layer)) for layer in layers])
            except AssertionError as refused:
                assert "MANIFEST_BLOB_UNKNOWN" in str(refused), refused
                self.begun_again += 1
                self.refused |= {digest_of(blob) for blob in [*layers, config]}
        raise AssertionError("50 pushes in a row were refused")

    def pull(self, tag, layers):
        puller = self.random.choice(self.cluster.nodes + self.cluster.agents)
        manifest = puller.pull_manifest(self.repository, tag)
        assert manifest.status == 200, (puller.name, manifest)
        for layer in layers:
            assert puller.pull_blob(self.repository, digest_of(layer)) == layer, puller.name
        self.pulled += 1

    def work(self, until):
        try:
            own = [random_bytes(60_000, f"{self.repository} {number}") for number in range(4)]
            while time.monotonic() < until:
                layers = [self.random.choice(self.common), *self.random.sample(own, 2)]
                manifest = self.push("v1", layers)
                self.pushed += 1
                for _ in range(self.random.randrange(4)):
                    self.pull("v1", layers)
                    time.sleep(self.random.random() * 0.5)
                delete_manifest(self.random.choice(self.cluster.nodes), self.repository, manifest)
                time.sleep(self.random.random() * 3)
        except BaseException as error:
            self.error = error
            raise


def test_under_load_only_garbage_goes(kraken):
    """Images share layers, are pushed, pulled, deleted and pushed again, while collection is never further than a second behind."""
    with Cluster(kraken, agents=1, node_yaml=QUICK) as cluster:
        first = cluster.start().nodes[0]
        common = [random_bytes(80_000, f"common {number}") for number in range(3)]
        kept = Images(cluster, 99, common)
        kept.push("v1", common[:1])
        before = blobs_on_disk(cluster)
        writers = [Images(cluster, number, common) for number in range(4)]
        until = time.monotonic() + 6
        threads = [threading.Thread(target=writer.work, args=(until,)) for writer in writers]
        for thread in threads:
            thread.start()
        while time.monotonic() < until:
            kept.pull("v1", common[:1])
        for thread in threads:
            thread.join()
        print(f"{sum(w.pushed for w in writers)} pushes, {sum(w.pulled for w in writers) + kept.pulled} pulls, "
              f"{sum(w.begun_again for w in writers)} pushes began again, "
              f"{sum(node.metric('kraken_gc_deleted_total') for node in cluster.nodes):.0f} blobs collected")
        assert not [writer.error for writer in writers if writer.error]
        held = before.union(*(writer.refused for writer in writers))
        wait_for(lambda: blobs_on_disk(cluster) <= held, 60, "the room of all that was deleted is free again")
        assert sum(node.metric("kraken_gc_deleted_total") for node in cluster.nodes) > len(writers), "blobs went while others were pushed"
        kept.pull("v1", common[:1])
        assert first.status()["problems"] == [], first.status()["problems"]


def test_a_power_cut_in_the_middle_of_a_collection_loses_nothing_and_leaves_nothing(kraken, tools):
    with Cluster(kraken, shim=tools.forget_unsynced, node_yaml="gc: {hold: 3s, grace: 1s}\n") as cluster:
        first = cluster.start().nodes[0]
        shared = random_bytes(50_000, 6)
        kept, _ = first.push_image("team/kept", "v1", [shared])
        needed = blobs_on_disk(cluster)
        manifests = [first.push_image("team/old", f"v{n}", [shared, random_bytes(1000, n)])[0] for n in range(30)]
        for manifest in manifests:  # spread out, so that the cut finds blobs at every step
            delete_manifest(first, "team/old", manifest)
            time.sleep(0.1)
        wait_for(lambda: any(node.metric("kraken_gc_deleted_total") for node in cluster.nodes), 60, "the first blobs go")
        for node in cluster.nodes:
            node.pause()
        for node in cluster.nodes:
            node.kill()
        assert sum(cluster.forget_unsynced(node) for node in cluster.nodes) > 0
        assert blobs_on_disk(cluster) > needed
        cluster.start()
        wait_for(lambda: blobs_on_disk(cluster) == needed, 120, "all garbage has gone, and nothing else")
        for node in cluster.nodes:
            assert digest_of(node.pull_manifest("team/kept", "v1").body) == kept
            assert node.pull_blob("team/kept", digest_of(shared)) == shared
