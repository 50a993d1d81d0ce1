"""Nodes on hosts of their own, between two of which packets are lost: every push and pull through each works, and the status says which link it is.
Then a disk that comes back empty: nobody is told to go on with the next node before it may."""
import os
import re
import subprocess
import threading
import time

import pytest

from tests.support.harness import SLACK, UNREACHABLE, Cluster, random_bytes, request, wait_for
from tests.support.harness.netns import Network, ip

OPEN = "tls:\n  server:\n    disabled: true\naccess:\n  open: true\n"  # beyond loopback
NOBODY = "02:00:00:00:00:99"  # a frame to this address is lost on the way, and its sender hears nothing


def lose(sender, receiver):
    """From now on nothing that `sender` sends to `receiver` arrives."""
    ip("-n", sender.place.name, "neigh", "replace", receiver.host, "lladdr", NOBODY, "nud", "permanent", "dev", "eth0")


def mend(sender, receiver):
    ip("-n", sender.place.name, "neigh", "del", receiver.host, "dev", "eth0")


def on_hosts(cluster, network):
    """Each node in a network namespace of its own."""
    for node, place in zip(cluster.nodes, network.places):
        node.host, node.place, node.prefix = place.address, place, place.prefix
    for node in cluster.nodes:
        cluster.write_config(node)


class Readiness:
    """Asks each node again and again whether it is ready, and keeps what it says if it is not."""

    def __init__(self, nodes):
        self.nodes, self.refusals, self.ended = nodes, [], threading.Event()
        self.thread = threading.Thread(target=self.look)

    def look(self):
        while not self.ended.wait(0.1):
            for node in self.nodes:
                try:
                    answer = request("GET", node.host, 14002, "/readyz", timeout=5)
                except UNREACHABLE as error:
                    self.refusals.append((node.name, repr(error)))
                    continue
                if answer.status != 200:
                    self.refusals.append((node.name, answer.body.decode()))

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, kind, value, trace):
        self.ended.set()
        self.thread.join()
        if kind is None:
            assert not self.refusals, (len(self.refusals), self.refusals[:5])


def push_and_pull(cluster, round_name):
    """An image through each node, pulled through all; returns the longest push."""
    longest = 0.0
    for node in cluster.nodes:
        for number in range(4):  # repositories of other shards
            repository = f"{round_name}/{node.name}/{number}"
            began = time.monotonic()
            manifest, layers = node.push_image(repository, "v1", [random_bytes(20_000, hash((round_name, node.index, number)))])
            longest = max(longest, time.monotonic() - began)
            for reader in cluster.nodes:
                answer = reader.pull_manifest(repository, "v1")
                assert answer.status == 200 and answer.headers["Docker-Content-Digest"] == manifest, (node.name, reader.name, answer)
                assert len(reader.pull_blob(repository, layers[0])) == 20_000
    return longest


def upload_begun_elsewhere(begins, goes_on):
    """A session lives on the node that began it."""
    begun = begins.registry("POST", "/v2/library/x/blobs/uploads/", body=b"")
    location = re.sub(r"^http://[^/]+", "", begun.headers["Location"])
    content = os.urandom(100_000)
    sent = goes_on.registry("PATCH", location, body=content, headers={"Content-Type": "application/octet-stream"}, timeout=30)
    assert sent.status == 202, sent


def run_status(cluster, node, *words):
    return subprocess.run([*node.prefix, cluster.kraken, "status", "--host", node.host, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def links(node):
    return [link["between"] for link in node.status()["links"]]


def leaders_are_preferred(node):
    """Where nothing is in the way each shard is led by the first of its voters."""
    shards = node.status()["shards"]
    return all(shard["leader"] == shard["voters"][0] for shard in shards)


def leader_changes(nodes):
    return sum(node.metric("kr_raft_leader_changes_total") for node in nodes)


def cut_and_use(cluster, name, losses):
    for sender, receiver in losses:
        lose(sender, receiver)
    cut = time.monotonic()
    print(f"  {name}: the longest push took {push_and_pull(cluster, name):.1f} s", flush=True)
    for node in cluster.nodes:
        wait_for(lambda: links(node) == [["origin1", "origin2"]], 30, f"{node.name} names the link")  # noqa: B023
    print(f"  named by all within {time.monotonic() - cut:.1f} s", flush=True)


def check_cut(cluster):
    _, one, other = cluster.nodes
    with Readiness(cluster.nodes):
        cut_and_use(cluster, "cut", [(one, other), (other, one)])
        upload_begun_elsewhere(one, other)
        upload_begun_elsewhere(other, one)
        wait_for(lambda: not {"origin1", "origin2"} & set(one.status()["summary"]["leaders"]), 30, "the node that reaches both leads")
        status = one.status()
        assert all(node["up"] and node["ready"] for node in status["nodes"]), status["nodes"]
        said = run_status(cluster, other)
        assert said.returncode == 0 and "origin1 and origin2 cannot reach each other" in said.stdout and "relayed through origin0" in said.stdout, said.stdout
        before = leader_changes(cluster.nodes)
        assert push_and_pull(cluster, "again") < 5 * SLACK
        assert leader_changes(cluster.nodes) == before, "leaderships go back and forth"
        mend(one, other)
        mend(other, one)
        wait_for(lambda: links(one) == [] and leaders_are_preferred(one), 120, "leaderships are where they were")


def check_loss_one_way(cluster):
    _, one, other = cluster.nodes
    with Readiness(cluster.nodes):
        cut_and_use(cluster, "lost-one-way", [(one, other)])
        mend(one, other)
        wait_for(lambda: links(one) == [], 30, "the link stands")


def check_empty_disk(cluster):
    """The guide, with the next node taken as soon as the status says so."""
    first, emptied, following = cluster.nodes
    emptied.kill()
    subprocess.run(["rm", "-rf", emptied.folder], check=True)
    emptied.start()
    replace = [*first.prefix, cluster.kraken, "repair", "replace", "origin1", "--host", first.host]
    wait_for(lambda: subprocess.run(replace, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False).returncode == 0, 60, "its new folder is taken")
    seen = []

    def may_go():
        following_status = first.status()
        seen.append(following_status["next"]["words"])
        if not following_status["next"]["replace"]:
            return False
        assert emptied.is_ready() and following_status["repair"]["shards_satisfied"] >= cluster.shards
        # The two can differ: a shard is scanned again whenever its leadership moves.
        return "may be restarted or replaced" in run_status(cluster, first).stdout
    wait_for(may_go, 120, "the next node may go")
    assert any("started with an empty disk" in words or "is not ready" in words or "is unreachable" in words for words in seen), seen
    assert seen[-1] == "the next node may be restarted or replaced", seen[-1]
    following.kill()
    subprocess.run(["rm", "-rf", following.folder], check=True)
    digest = first.push_blob("library/after", b"written with the next disk gone")
    assert emptied.pull_blob("library/after", digest) == b"written with the next disk gone"


@pytest.mark.slow
def test_a_cut_link_and_an_empty_disk(kraken):
    with Network(3) as network, Cluster(kraken, nodes=3, node_yaml=OPEN, shards=128) as cluster:
        on_hosts(cluster, network)
        cluster.start()
        push_and_pull(cluster, "whole")
        wait_for(lambda: leaders_are_preferred(cluster.nodes[0]), 60, "leaderships are spread")
        check_cut(cluster)
        check_loss_one_way(cluster)
        check_empty_disk(cluster)


def test_four_nodes_pass_requests_on(kraken):
    """Who has no replica of a shard cannot be helped by another leader: its writes go by way of a third node."""
    with Network(4) as network, Cluster(kraken, nodes=4, node_yaml=OPEN, shards=128) as cluster:
        on_hosts(cluster, network)
        cluster.start()
        _, one, other, _ = cluster.nodes
        with Readiness(cluster.nodes):
            cut_and_use(cluster, "cut", [(one, other), (other, one)])
            assert push_and_pull(cluster, "again") < 5 * SLACK
        passed = sum(node.metric("kr_raft_passed_on_total") for node in cluster.nodes)
        assert passed > 0, "nothing went by way of another node"
