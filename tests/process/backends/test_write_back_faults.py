"""Write-back to a backend that fails, by nodes that are killed: whatever was pushed arrives, once, and nothing that was deleted comes back."""

import time

import pytest

from tests.support.harness import Cluster, digest_of, random_bytes, wait_for
from tests.support.harness.object_store import ObjectStore, Step, blob_key


class Site:
    """A cluster whose pushes go to such a store too."""

    def __init__(self, kraken):
        self.cluster = Cluster(kraken)
        self.nodes = self.cluster.nodes
        self.store = ObjectStore(f"{self.cluster.subnet.prefix}.200")
        self.cluster.node_yaml = f"backends:\n  - {{namespace: .*, backend: {self.store.backend()}}}\n"
        for node in self.nodes:
            self.cluster.write_config(node)

    def __enter__(self):
        self.cluster.__enter__()
        self.cluster.start()
        return self

    def __exit__(self, *what):
        self.store.close()
        return self.cluster.__exit__(*what)

    def wait_stored(self, repository, manifest, layers, tag="v1"):
        """The whole image is there, under its tag."""
        wait_for(lambda: self.store.tag(repository, tag) == manifest, 90, f"{repository}:{tag} is in the backend")
        for layer in layers:
            assert self.store.blob(digest_of(layer)) == layer, f"a layer of {repository}"
        assert digest_of(self.store.blob(manifest)) == manifest

    def asking(self, held):
        """The node whose request it is."""
        with open("/proc/net/tcp", encoding="ascii") as file:
            sockets = [line.split() for line in file]
        inode = next(fields[9] for fields in sockets if fields[1].endswith(f":{held.client[1]:04X}") and fields[3] == "01")
        for node in self.nodes:
            if f"socket:[{inode}]" in node.open_files():
                return node
        raise AssertionError(f"no node has the connection from {held.client}")


def killed_at_four_steps(site):
    """All nodes at once, while they are at four images."""
    layers = {name: [random_bytes(400_000, number)] for number, name in enumerate(("stat", "body", "answer", "tag"))}
    key = {name: blob_key(digest_of(layer)) for name, (layer,) in layers.items()}
    held = [site.store.hold("HEAD", key["stat"], Step.BEGIN), site.store.hold("PUT", key["body"], Step.HALF),
            site.store.hold("PUT", key["answer"], Step.DONE),
            site.store.hold("PUT", "repositories/tag/_manifests/tags/v1/current/link", Step.BEGIN)]
    manifests = {name: site.nodes[0].push_image(name, "v1", layers[name])[0] for name in layers}
    for one in held:
        one.wait()
    for node in site.nodes:
        node.kill()
    for one in held:
        one.release()
    site.cluster.start()
    for name, manifest in manifests.items():
        site.wait_stored(name, manifest, layers[name])


def killed_before_the_log_has_it(site, held, what):
    """The node got its answer, and nobody else heard of it: the others stand still from before the answer until it is dead."""
    node = site.asking(held.wait())
    others = [other for other in site.nodes if other is not node]
    for other in others:
        other.pause()
    held.release()
    time.sleep(0.3)
    node.kill()
    for other in others:
        other.resume()
    what()
    node.start()
    site.cluster.wait_ready()


def test_whatever_step_a_node_is_killed_at_all_arrives(kraken):
    with Site(kraken) as site:
        killed_at_four_steps(site)
        layers = [random_bytes(400_000, 11)]
        held = site.store.hold("PUT", blob_key(digest_of(layers[0])), Step.DONE)
        manifest, _ = site.nodes[0].push_image("record", "v1", layers)
        killed_before_the_log_has_it(site, held, lambda: site.wait_stored("record", manifest, layers))
        held = site.store.hold("PUT", "repositories/task/_manifests/tags/v1/current/link", Step.DONE)
        manifest, _ = site.nodes[0].push_image("task", "v1", layers)
        puts = lambda: [value for key, value in site.store.puts if "repositories/task/_manifests/tags/v1/current/link" in key]
        killed_before_the_log_has_it(site, held, lambda: wait_for(lambda: len(puts()) > 1, 90, "another leader writes the tag again"))
        assert set(puts()) == {manifest.encode()}
        site.wait_stored("task", manifest, layers)


def cut_and_truncated(site):
    images = {f"cut{tenths}": [random_bytes(1_000_000, tenths)] for tenths in (1, 5, 9)}
    for name, (layer,) in images.items():
        site.store.cuts[blob_key(digest_of(layer))] = int(name[3:]) / 10
    truncated = random_bytes(1_000_000, 21)
    site.store.objects[blob_key(digest_of(truncated))] = (truncated[:999_999], {"x-amz-meta-kraken-sha256": digest_of(truncated)[7:]})
    images["truncated"] = [truncated]
    manifests = {name: site.nodes[0].push_image(name, "v1", layers)[0] for name, layers in images.items()}
    for name, layers in images.items():
        site.wait_stored(name, manifests[name], layers)
    assert not site.store.cuts, "each body was cut once"

    # A tag that is deleted while its write is on the way.
    held = site.store.hold("PUT", "repositories/cut1/_manifests/tags/old/current/link", Step.BEGIN)
    site.nodes[0].push_image("cut1", "old", images["cut1"])
    held.wait()
    assert site.nodes[1].registry("DELETE", "/v2/cut1/manifests/old").status == 202
    held.release()
    wait_for(lambda: any("cut1/_manifests/tags/old/current" in key for key, _ in site.store.puts), 20, "the late write is carried out")
    wait_for(lambda: site.store.tag("cut1", "old") is None, 90, "the tag is deleted there")
    assert all(node.pull_manifest("cut1", "old").status == 404 for node in site.nodes)


def moved_while_it_was_away(site):
    site.store.status = 503
    began = time.monotonic()
    digests = [site.nodes[0].push_image("library/app", "latest", [str(number).encode()])[0] for number in range(3)]
    for number in range(1000):
        assert site.nodes[number % 3].put_tag("library/app:latest", digests[number % 3]).status == 200
    assert site.nodes[0].put_tag("library/app:latest", digests[0]).status == 200
    time.sleep(max(0.0, began + 60 - time.monotonic()))  # as long as an outage lasts
    away = time.monotonic() - began
    refused = site.store.refused
    assert 0 < refused < 30 + 5 * away, f"{refused} requests in {away:.0f} s"
    site.store.status = None
    back = time.monotonic()
    site.wait_stored("library/app", digests[0], [b"0"], "latest")
    print(f"    away for {away:.1f} s, which {refused} requests found out; all there {time.monotonic() - back:.1f} s after its return")
    moves = [value for key, value in site.store.puts if key.endswith("tags/latest/current/link")]
    # A leader writes once more what it wrote in its first minute: something older could still come behind it.
    assert set(moves) == {digests[0].encode()} and len(moves) <= 2, moves


def revoked_and_full(site):
    for status in (403, 507):
        site.store.status = status
        name, layers = f"refused{status}", [random_bytes(1000, status)]
        manifest, _ = site.nodes[0].push_image(name, "v1", layers)
        wait_for(lambda status=status: f" {status}" in str(site.nodes[0].status()["problems"]), 60, f"the status tells of the {status}")
        site.store.status = None
        site.wait_stored(name, manifest, layers)


@pytest.mark.slow
def test_a_backend_that_cuts_truncates_and_refuses_has_all_in_the_end(kraken):
    with Site(kraken) as site:
        cut_and_truncated(site)
        revoked_and_full(site)
        moved_while_it_was_away(site)


@pytest.mark.full
@pytest.mark.slow
def test_a_backend_that_stalls_in_the_middle_of_a_body_holds_up_nothing_for_good(kraken):
    with Site(kraken) as site:
        layers = [random_bytes(30_000_000, 31)]
        site.store.hold("PUT", blob_key(digest_of(layers[0])), Step.HALF)
        manifest, _ = site.nodes[0].push_image("stalled", "v1", layers)
        other, _ = site.nodes[0].push_image("other", "v1", [b"other"])
        site.wait_stored("other", other, [b"other"])
        assert site.store.tag("stalled", "v1") is None
        site.wait_stored("stalled", manifest, layers)
