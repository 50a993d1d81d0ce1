"""What nodes and agents say about how they are: `kraken status`, /readyz and the metrics agree, and promise only what is true."""

import os
import re
import subprocess
from functools import partial

from tests.support.harness import Cluster, Node, digest_of, random_bytes, request, wait_for

ALL = "900TB"  # more than any disk has free


def words(cluster: Cluster, node: Node) -> str:
    """Of `kraken status --verbose`."""
    done = subprocess.run([cluster.kraken, "status", "--verbose", "--host", node.host], stdout=subprocess.PIPE, text=True, check=False)
    return done.stdout


def set_reserve(node: Node, section: str, size: str) -> None:
    with open(node.config, encoding="utf-8") as file:
        text = file.read()
    with open(node.config, "w", encoding="utf-8") as file:
        file.write(re.sub(rf"^({section}:\n(?:  .*\n)*?  reserve: )\w+", rf"\g<1>{size}", text, count=1, flags=re.MULTILINE))


def restart(node: Node) -> None:
    assert node.stop() == 0
    node.start()
    wait_for(lambda: listens(node), 60, f"{node.name} listens")


def listens(node: Node) -> bool:
    try:
        return bool(request("GET", node.host, 14002, "/livez", timeout=5).status == 200)
    except OSError:
        return False


def more_than_is_free(node: Node, section: str) -> str:
    """So much that the disk is full, and not so much that nothing at all is written there any more (storage/kv/disk_guard.h)."""
    space = os.statvfs(f"{node.folder}/{section}")
    return f"{space.f_bavail * space.f_frsize * 3 // 2 >> 20}MB"


def check_agreement(cluster: Cluster, node: Node, code: str, sentence: str) -> None:
    """One sentence, from every door, and the gauges to it."""
    readyz = request("GET", node.host, 14002, "/readyz")
    body = readyz.body.decode().strip()
    said = body.partition("OK\n")[2] if readyz.status == 200 else body
    assert sentence in said, readyz.body
    status = node.status()
    assert [problem["text"][: len(said)] for problem in status["problems"] if problem["code"] == code and problem["node"] == f"origin{node.index}"] == [said], status["problems"]
    wait_for(lambda: f"origin{node.index}: {said}" in words(cluster, node), 30, "kraken status says the same")
    assert node.metric("kraken_problems", code=code) == 1
    assert node.metric("kraken_ready") == (1 if readyz.status == 200 else 0)


def test_a_full_disk_is_told_in_the_same_words_everywhere(kraken: str) -> None:
    with Cluster(kraken, nodes=3, max_replica=2) as cluster:
        cluster.start()
        full, *others = cluster.nodes
        digest = full.push_taggable("r/x", b"content")
        assert all(node.metric("kraken_disk_full") == 0 and node.metric("kraken_problems") == 0 for node in cluster.nodes), [node.status()["problems"] for node in cluster.nodes]
        for section, others_do in (("metadata", "the other nodes lead its shards"), ("blobs", "uploads go to the other nodes")):
            # While others have room a balancer had better ask them; through the full node all goes on.
            set_reserve(full, section, more_than_is_free(full, section))
            restart(full)
            wait_for(lambda section=section: f"below {section}.reserve".encode() in request("GET", full.host, 14002, "/readyz").body, 60, f"the disk of {section} is full")
            assert request("GET", full.host, 14002, "/readyz").status == 503
            check_agreement(cluster, full, "not_ready", others_do)
            assert full.metric("kraken_disk_full", store=section) == 1
            assert 0 < full.metric("kraken_disk_free_bytes", store=section) < full.metric("kraken_disk_reserve_bytes", store=section)
            assert full.put_tag(f"r/x:{section}", digest, timeout=20).status == 200

            # Where nobody has room pulls go on, and each node says that pushes do not.
            for node in others:
                set_reserve(node, section, more_than_is_free(node, section))
                restart(node)
            for node in cluster.nodes:
                wait_for(lambda node=node: b"OK\npushes are refused" in request("GET", node.host, 14002, "/readyz").body, 60, f"{node.name} takes no pushes, and says so")
                check_agreement(cluster, node, "no_pushes", f"below {section}.reserve, and the other nodes have no space")
            if section == "metadata":
                assert full.put_tag("r/x:none", digest, timeout=20).status == 507
            else:
                assert full.registry("POST", "/v2/r/x/blobs/uploads/", body=b"").status == 507
            assert full.pull_blob("r/x", digest)
            for node in cluster.nodes:
                set_reserve(node, section, "64MB")
                restart(node)
            cluster.wait_ready()
            wait_for(lambda: all(node.metric("kraken_problems") == 0 for node in cluster.nodes), 60, "nothing is wrong any more")


def test_only_what_is_true_is_promised(kraken: str) -> None:
    with Cluster(kraken, nodes=3, max_replica=2, shards=128) as cluster:
        cluster.start()
        first, second, third = cluster.nodes
        promise = "any one node may be down or lose its disk"
        wait_for(lambda: promise in words(cluster, first), 60, "a whole cluster promises that")
        wait_for(lambda: all(node.metric("kraken_ring_settled") == 1 for node in cluster.nodes), 60, "it is settled")
        third.kill()
        wait_for(lambda: "no other node may go down now (origin2 is unreachable" in words(cluster, first), 60, "with one down none may follow")
        assert "any one node" not in words(cluster, second)
        assert "Problem: origin2: unreachable" in words(cluster, first)
        second.kill()
        wait_for(lambda: first.metric("kraken_shards_without_leader") == 129 and first.metric("kraken_ready") == 0, 60, "there is no quorum")
        assert first.metric("kraken_problems", code="no_leader", severity="page") == 1
        assert "shards without a leader (129 in total)" in words(cluster, first)
        for node in (second, third):
            node.start()
        cluster.wait_ready()
        wait_for(lambda: promise in words(cluster, third), 60, "it is whole again")
        assert all(node.metric("kraken_shards_without_leader") == 0 for node in cluster.nodes)


def test_a_new_cluster_names_only_the_nodes_that_it_waits_for(kraken: str) -> None:
    with Cluster(kraken, nodes=3) as cluster:
        first, second, third = cluster.nodes
        for node in (first, second):
            wait_for(partial(listens, node.start()), 60, f"{node.name} listens")
        waiting = cluster.run("status")
        headline, *awaited = waiting.stdout.splitlines()
        assert waiting.returncode == 4 and "no reachable node has joined the cluster yet" in headline, waiting
        assert [line.split()[0] for line in awaited] == ["origin2:"] and "Connection refused" in awaited[0]
        third.start()
        cluster.wait_ready()
        mistaken = cluster.run("status", "--host", f"{first.host}:5000")
        assert mistaken.returncode != 0 and "admin port (14002" in mistaken.stdout, mistaken
        table = cluster.run("status").stdout
        assert "Next:" in table and not re.search("epoch|incarnation|roles|voters", table, re.IGNORECASE), table


def test_agents_are_listed_by_name_while_they_run(kraken: str) -> None:
    with Cluster(kraken, nodes=2, agents=3) as cluster:
        for agent in cluster.agents:
            with open(agent.config, encoding="utf-8") as file:
                text = file.read()
            with open(agent.config, "w", encoding="utf-8") as file:
                file.write(text.replace("agent:\n", f"agent:\n  label: vm-{agent.index}\n", 1))
        cluster.start()
        first, second = cluster.nodes

        def listed(node: Node) -> list[str]:
            return [f"{agent['name']} {agent['address']} {agent.get('problem', '')}".strip() for agent in node.status()["agents"]]

        everybody = [f"vm-{agent.index} {agent.host}" for agent in cluster.agents]
        for node in cluster.nodes:
            wait_for(lambda node=node: listed(node) == everybody, 30, "an agent is listed as soon as it runs, by every node")
        table = words(cluster, first)
        assert all(re.search(rf"^vm-{agent.index} +{agent.host} +ready$", table, re.MULTILINE) for agent in cluster.agents), table
        assert cluster.agents[1].stop() == 0
        assert listed(second) == [everybody[0], everybody[2]], "one that stops leaves the list with its end"
        content = random_bytes(2_000, 1)
        assert cluster.agents[0].pull_blob("r/x", first.push_blob("r/x", content)) == content
        assert cluster.agents[0].metric("kraken_ready") == 1 and cluster.agents[0].metric("kraken_disk_full", store="cache") == 0

        # What an agent lacks is said by it, by the metrics and by the cluster in the same words.
        agent = cluster.agents[0]
        assert agent.stop() == 0
        with open(agent.config, encoding="utf-8") as file:
            text = file.read()
        with open(agent.config, "w", encoding="utf-8") as file:
            file.write(text.replace("reserve: 64MB", f"reserve: {ALL}"))
        agent.start()
        cluster.wait_ready([agent])
        said = agent.api("GET", "/readyz").body.decode().partition("OK\n")[2].strip()
        assert "below store.reserve" in said, said
        wait_for(lambda: f"{everybody[0]} {said}" in listed(first), 30, "the cluster knows")
        assert agent.metric("kraken_disk_full", store="cache") == 1
        assert agent.pull_blob("r/x", digest_of(content)) == content
        assert os.path.exists(agent.folder)
