"""What real agents do while a layer arrives: ranges in any order, limits, zones, neighbours that die, and what `kraken swarm` shows of it."""

import json
import os
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.support.harness import Agent, Cluster, random_bytes, request, wait_for
from tests.support.harness.pulls import pull_in_thread

MIB = 1 << 20


def limited(key: str, megabytes_per_second: int) -> str:
    return f"scheduler: {{conn: {{bandwidth: {{enable: true, {key}_bits_per_sec: {8 * megabytes_per_second}Mbit}}}}}}\n"


def torrent(agent: Agent) -> dict[str, Any]:
    """Its only one."""
    return wait_for(lambda: agent.api("GET", "/x/swarm").json()["torrents"], 30, "the download has begun")[0]


def test_any_range_comes_before_the_rest_of_its_layer(kraken: str) -> None:
    with Cluster(kraken, nodes=1, agents=1, agent_yaml=limited("torrent_ingress", 4)) as cluster:
        node, agent = cluster.start().nodes[0], cluster.agents[0]
        content = random_bytes(160 * MIB + 17, 1)
        digest = node.push_blob("r/x", content)
        assert request("GET", node.host, 15003, f"/namespace/r%2Fx/blobs/{digest}/metainfo").json()["Info"]["PieceLength"] == MIB

        def check_range(first: int, count: int) -> None:
            answer = agent.registry("GET", f"/v2/r/x/blobs/{digest}", headers={"Range": f"bytes={first}-{first + count - 1}"})
            assert answer.status == 206 and answer.body == content[first : first + count], (first, count, answer.status)

        # As a lazy client reads: the footer, the table of contents before it, then some files at once.
        began = time.monotonic()
        check_range(len(content) - 51, 51)
        check_range(len(content) - 2 * MIB, 2 * MIB - 51)
        with ThreadPoolExecutor() as pool:
            list(pool.map(check_range, (90 * MIB + 5, 3, 41 * MIB - 1), (3 * MIB, 100, 2)))
        assert agent.api("GET", f"/x/swarm?digest=sha256:{64 * '0'}").json()["torrents"] == []
        here = agent.api("GET", f"/x/swarm?digest={digest}").json()["torrents"][0]["bytes_here"]
        assert here < len(content) / 2, here
        assert here <= 4e6 * (time.monotonic() - began) + 2 * MIB, "the torrent's limit holds"

        cluster.agent_yaml = ""
        cluster.write_config(agent)
        agent.process.send_signal(signal.SIGHUP)
        assert agent.pull_blob("r/x", digest) == content
        assert time.monotonic() - began < len(content) / 4e6, "and it ends while the download runs"


@pytest.mark.shared(profile=Cluster)
def test_a_tag_brings_its_manifest_to_whoever_says_that_it_has_another(cluster: Cluster, team: str) -> None:
    node = cluster.nodes[0]
    old, _ = node.push_image(f"{team}/x", "v1", [b"old"])
    digest, _ = node.push_image(f"{team}/x", "v1", [b"new"])
    manifest = node.pull_manifest(f"{team}/x", "v1").body
    for known, enclosed in ((None, b""), (digest, b""), ("none", b"\n" + manifest), (old, b"\n" + manifest)):
        answer = request("GET", node.host, 15004, f"/tags/{team}%2Fx:v1", headers={"Kraken-Known-Manifest": known} if known else {})
        assert answer.body == digest.encode() + enclosed, (known, answer.body)
        assert ("vary" in answer.headers) == bool(enclosed), answer.headers


def test_the_small_blobs_of_an_image_come_with_its_manifest(kraken: str) -> None:
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        node, agent = cluster.start().nodes[0], cluster.agents[0]
        layers = [random_bytes(100_000, 0), *(random_bytes(10_000, seed) for seed in range(1, 6))]
        manifest, digests = node.push_image("r/x", "v1", layers)
        config = agent.pull_manifest("r/x", "v1").json()["config"]["digest"]

        def cached(name: str) -> set[str]:
            return {f"sha256:{file.parent.name}" for file in agent.find(f"cache/**/{name}")}

        ahead = {config, *digests[1:]}
        wait_for(lambda: cached("data") >= {manifest, *ahead}, 60, "the small blobs are in the cache")
        assert cached("data") == {manifest, *ahead}
        assert cached("_torrentmeta") == ahead, "neighbours can have them"
        for layer, digest in zip(layers, digests, strict=True):
            assert agent.pull_blob("r/x", digest) == layer
            assert agent.api("DELETE", f"/blobs/{digest}").status == 200
        assert agent.stop() == 0
        assert cached("data") == {manifest, config}, "a delete does not overtake the write of what was just pulled"


def test_a_pull_outlives_half_of_the_swarm_and_can_be_watched(kraken: str) -> None:
    def swarm(*words: str, code: int = 0) -> str:
        done = subprocess.run([kraken, "swarm", *words], capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    with Cluster(kraken, nodes=1, agents=6, agent_yaml=limited("ingress", 8)) as cluster:
        for agent in cluster.agents:
            with open(agent.config, "r+", encoding="utf-8") as file:
                text = file.read().replace("agent:\n", f"agent:\n  zone: {('east', 'west')[agent.index % 2]}\n")
                file.seek(0)
                file.write(text)
        digest = cluster.start().nodes[0].push_blob("r/x", random_bytes(64 * MIB, 2))
        first = cluster.agents[0]
        assert "has no active torrents" in swarm("ls", "--host", first.host)
        results: dict[str, Any] = {}
        threads = [pull_in_thread(agent, digest, results, agent.name) for agent in cluster.agents]
        wait_for(lambda: torrent(first)["bytes_from_peers"], 60, "agents give to each other")
        recorded = swarm("record", "--host", first.host, "--every", "0.5", "--count", "4")
        look = request("GET", cluster.nodes[0].host, 14002, "/swarm/look").json()
        assert sorted(host["ip"] for host in look["hosts"]) == sorted(agent.host for agent in cluster.agents), look
        givers = {peer["peer_id"] for host in look["hosts"] for peer in host["torrents"][0]["neighbours"] if peer["bytes_from"] and not peer["origin"]}
        assert givers and givers <= {host["peer_id"] for host in look["hosts"]}
        for agent in cluster.agents[3:]:
            agent.kill()
        for thread in threads:
            thread.join()
        assert [results[agent.name] for agent in cluster.agents[:3]] == [digest] * 3
        look = request("GET", cluster.nodes[0].host, 14002, "/swarm/look").json()
        assert [host["torrents"][0]["map"] for host in look["hosts"]] == ["9" * 64] * 3 and len(look["unanswered"]) == 3, look

        neighbours = json.loads(recorded.splitlines()[-1])["torrents"][0]["neighbours"]
        assert len({peer["peer_id"][:16] for peer in neighbours if not peer["origin"]}) == 2, "it has neighbours in both zones"
        path = os.path.join(cluster.folder, "pull.jsonl")
        with open(path, "w", encoding="utf-8-sig", newline="\r\n") as file:
            file.write(recorded)
        shown = swarm("replay", path, "--speed", "100", "--peers")
        print(shown[shown.rindex("repository") :])
        assert digest[:19] in shown and "MB/s" in shown and "(node)" in shown, shown
        assert "line 1: invalid swarm data" in swarm("replay", first.config, code=1)


def test_kraken_pull_says_what_it_waits_for_and_what_came_from_peers(kraken: str) -> None:
    with Cluster(kraken, nodes=1, agents=2, node_yaml=f"origin: {{{limited('egress', 8).strip()}}}\n") as cluster:
        node = cluster.start().nodes[0]
        node.push_image("r/x", "v1", [random_bytes(32 * MIB, 3)])
        first, second = ([kraken, "pull", f"{agent.host}/r/x:v1", f"{cluster.folder}/{agent.name}.oci"] for agent in cluster.agents)
        with subprocess.Popen(first, stderr=subprocess.PIPE, text=True) as pull:
            wait_for(lambda: torrent(cluster.agents[0])["bytes_here"], 30, "pieces come")
            node.kill()
            assert any(line.startswith(("waiting for a peer", "waiting for a tracker")) for line in pull.stderr)
            node.start()
            assert pull.stderr.read().endswith(", 0 % from peers\n") and pull.wait() == 0
        wait_for(node.is_ready, 60, "the node is back")
        said = subprocess.run(second, capture_output=True, text=True, timeout=120, check=True).stderr
        assert said.endswith(f", {100 * torrent(cluster.agents[1])['bytes_from_peers'] / (32 * MIB + 1):.0f} % from peers\n"), said
