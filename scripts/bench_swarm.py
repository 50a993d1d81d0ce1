"""The figures of scripts/bench swarm: what a byte costs on its way through real agents, and whether they do what the simulator says."""

import http.client
import os
import re
import resource
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent / "tests" / "cluster"))
from bench_consensus import cpu_seconds
from bench_figure import Figure
from bench_memory import touched_memory
from bench_push import BLOB_BYTES, hashing_rate, last_put, own_disks, push_cost, push_to, tag_during_push
from bench_turns import in_turns
from kraken_cluster import Cluster, random_bytes
from netns import Network

CAP = 20_000_000  # bytes a second: two cores carry sixteen hosts of it
SEEDS = 21  # of the simulator: what is beyond the floor differs by a factor of three between them
BURST_MS = 200  # what a limit of the product makes up for
JOINS_WITHIN_MS = 100  # as simulated hosts do: behind one node, hosts that begin at one instant end half a second sooner
SCATTER = 0.5  # seconds by which runs, and seeds, differ: a shorter time beyond the floor has no meaningful ratio


def push(bench, cluster: Cluster, size: int, seed: int = 1) -> str:
    return push_to(bench, cluster.nodes[0], size, "--seed", str(seed))["digest"]


def forget(cluster: Cluster, digest: str) -> None:
    for agent in cluster.agents:
        assert agent.api("DELETE", f"/blobs/{digest}").status == 200


def hashing(bench) -> Iterator[Figure]:
    runs = [bench.program("blob_hash") for _ in range(bench.runs)]
    yield Figure("swarm/hashing", "MB/s", [run["with_midstates"] for run in runs], peer="in order", peer_values=[run["in_order"] for run in runs])


def one_agent(bench) -> Iterator[Figure]:
    ours, hashed, first_bytes = [], [], []
    with Cluster(bench.kraken, nodes=1, agents=1) as cluster:
        agent = cluster.start().agents[0]
        digest = push(bench, cluster, BLOB_BYTES)
        for _ in range(bench.runs):
            hashed.append(hashing_rate())
            with touched_memory(BLOB_BYTES):
                ours.append(bench.pull([agent], digest)["mb_per_second"])
            forget(cluster, digest)
        digest = push(bench, cluster, 1 << 30)
        for _ in range(bench.runs):
            connection = http.client.HTTPConnection(agent.host, 16000, timeout=60)
            began = time.monotonic()
            connection.request("GET", f"/v2/bench/push/blobs/{digest}")
            answer = connection.getresponse()
            assert answer.status == 200 and answer.read(1)
            first_bytes.append((time.monotonic() - began) * 1e3)
            while answer.read(1 << 20):
                pass
            connection.close()
            forget(cluster, digest)
    yield Figure("swarm/one_agent", "MB/s", ours, bar=0.6, peer="SHA-256, one core", peer_values=hashed)
    yield Figure("swarm/first_byte", "ms", first_bytes, bar=10, at_most=True)


def eight_agents(bench) -> Iterator[Figure]:
    costs, copies = [], []
    with Cluster(bench.kraken, agents=8, max_replica=2) as cluster:
        cluster.start()
        processes = [one.process for one in cluster.nodes + cluster.agents]
        for run in range(bench.runs):
            digest = push(bench, cluster, BLOB_BYTES, run)
            given = sum(node.metric("kr_p2p_given_bytes_total") for node in cluster.nodes)
            with touched_memory(len(cluster.agents) * BLOB_BYTES):
                cpu = cpu_seconds(processes)
                delivered = bench.pull(cluster.agents, digest)["bytes"]
                costs.append((cpu_seconds(processes) - cpu) / (delivered / 1e9))
            copies.append((sum(node.metric("kr_p2p_given_bytes_total") for node in cluster.nodes) - given) / BLOB_BYTES)
            forget(cluster, digest)
    yield Figure("swarm/eight_agents_cpu", "s/GB", costs, bar=1.7, at_most=True)
    yield Figure("swarm/eight_agents_copies", "copies", copies, bar=1.5, at_most=True)


def torrents(bench) -> Iterator[Figure]:
    with Cluster(bench.kraken, nodes=1, agents=1) as cluster:
        node, agent = cluster.start().nodes[0], cluster.agents[0]
        for number in range(1000):  # just too long to come straight from a node
            agent.pull_blob("bench/many", node.push_blob("bench/many", random_bytes(1_100_000, number)))
        assert agent.metric("kr_p2p_torrents") == 1000
        yield Figure("swarm/1000_torrents", "MB", [agent.resident_bytes() / 1e6], bar=64, at_most=True)


def announces(bench) -> Iterator[Figure]:
    """Two swarms in turns. A peer's id is its number modulo 199 and 200."""
    peer = '{"peer_id":[{r},{n}' + ",1" * 18 + '],"ip":"127.1.{r}.{n}","port":1,"origin":false,"complete":false}'
    with Cluster(bench.kraken) as cluster:
        node = cluster.start().nodes[0]
        digest = node.push_blob("bench/swarm", b"announced")
        words = ["--to", f"{node.host}:15003", "--clients", "64", "--method", "POST", "--body", f'{{"digest":"{digest}","peer":{peer}}}']
        words += ["--groups", "199", "--names", ",".join(map(str, range(200)))]
        swarms = {peers: [*words, "--keys", str(peers), "--target", f"/announce/{peers:040}"] for peers in (200, 20_000)}
        for peers, swarm in swarms.items():
            bench.program("http_rate", *swarm, "--requests", str(2 * peers))
        seen = max(one["agents_seen"] for one in node.status()["nodes"])
        assert seen == max(swarms), seen

        def rate(peers: int, seconds: float) -> float:
            return bench.program("http_rate", *swarms[peers], "--seconds", str(seconds))["per_second"]

        of_few, of_many = in_turns([partial(rate, peers) for peers in swarms], bench.runs, bench.seconds)
    yield Figure("swarm/announces_of_20000", "1/s", of_many, bar=0.9, peer="of 200", peer_values=of_few)


def first_kilobytes(bench) -> Iterator[Figure]:
    """A node's share of the simulator's `large`: 2,000 hosts dial it at once for the first kilobyte of a blob that nobody has read yet."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    waits = []
    with Cluster(bench.kraken, node_yaml="metainfogen: {piece_lengths: {0: 32MB}}\n") as cluster:
        node = cluster.start().nodes[0]
        for run in range(bench.runs):
            target = f"/namespace/bench%2Fpush/blobs/{push(bench, cluster, 64 << 20, run)}?stale=true"
            words = ["--to", f"{node.host}:15002", "--clients", "2000", "--requests", "2000", "--header", "Range: bytes=0-1023"]
            waits.append(1000 * bench.program("http_rate", *words, "--target", target)["seconds"])
    yield Figure("swarm/first_kilobytes", "ms", waits, bar=400, at_most=True, judge=max)


@dataclass(frozen=True)
class Capped:
    """Hosts that all pull one blob, with the same limit each way as the nodes."""

    name: str
    hosts: int
    origins: int
    size: int
    bar: float | None = None  # times the floor
    repeats: int = 1  # of each run


# The first two end so near their floor that what is beyond it is mostly noise. Behind one node it is seconds.
CAPPED = (
    Capped("8", hosts=8, origins=3, size=256 << 20, bar=1.1),
    Capped("16", hosts=16, origins=3, size=256 << 20, bar=1.1),
    Capped("8_one_node", hosts=8, origins=1, size=64 << 20, repeats=3),
    Capped("16_one_node", hosts=16, origins=1, size=64 << 20, repeats=3),
)


def simulated(bench, shape: Capped) -> list[float]:
    """Seconds until the last host has hashed the blob, with its share of this machine; one for each seed."""
    share = bench.program("blob_hash")["with_midstates"] * 1e6 * min(1, len(os.sched_getaffinity(0)) / shape.hosts)
    words = f"fleet --hosts {shape.hosts} --origins {shape.origins} --layer {shape.size} --rate {CAP} --burst {BURST_MS} --hash {share} --seeds {SEEDS}"
    done = subprocess.run([Path(bench.programs).parent / "tests/sim/swarm/swarm_sim", *words.split()], capture_output=True, text=True, check=False)
    lasts = re.findall(r"^hashed, last +([\d.]+)", done.stdout, re.MULTILINE)
    assert len(lasts) == SEEDS, done
    return [float(last) for last in lasts]


def in_namespaces(bench, shape: Capped) -> list[float]:
    """Seconds until the last host has the blob, each in a network namespace of its own; one for each run."""
    plain = "tls: {server: {disabled: true}}\n"
    limit = f"scheduler: {{conn: {{bandwidth: {{enable: true, egress_bits_per_sec: {8 * CAP}, ingress_bits_per_sec: {8 * CAP}}}}}}}"
    settings = {"node_yaml": f"{plain}origin: {{{limit}}}\n", "agent_yaml": f"{plain}{limit}\n"}
    seconds = []
    with Network(shape.origins + shape.hosts) as network, Cluster(bench.kraken, nodes=shape.origins, agents=shape.hosts, **settings) as cluster:
        for process, place in zip(cluster.nodes + cluster.agents, network.places, strict=True):
            process.host, process.prefix = place.address, place.prefix
        for process in cluster.nodes + cluster.agents:
            cluster.write_config(process)
        cluster.start()
        for run in range(bench.runs * shape.repeats):
            digest = push(bench, cluster, shape.size, run)
            with touched_memory(shape.hosts * shape.size):
                seconds.append(bench.pull(cluster.agents, digest, "--within", str(JOINS_WITHIN_MS))["seconds"])
            forget(cluster, digest)
    return seconds


def capped(bench) -> Iterator[Figure]:
    if why := Network.missing():
        yield Figure("swarm/capped", "s", [], note=why)
        return
    for shape in CAPPED:
        model, real = simulated(bench, shape), in_namespaces(bench, shape)
        name, floor = f"swarm/capped_{shape.name}", shape.size / CAP
        yield Figure(name, "s", real, bar=shape.bar, peer="bytes / cap", peer_values=[floor], at_most=True)
        yield Figure(f"{name}_simulated", "s", real, peer="simulated", peer_values=model)
        ours, simulators = statistics.median(real), statistics.median(model)
        off, beyond = abs(ours - simulators), simulators - floor
        yield Figure(f"{name}_time_off", "%", [100 * off / simulators], bar=15, at_most=True)
        if beyond >= SCATTER:
            yield Figure(f"{name}_beyond_floor_off", "%", [100 * off / beyond], bar=30, at_most=True)
        else:
            yield Figure(f"{name}_beyond_floor", "s", [ours - floor], peer="simulated", peer_values=[beyond])


FIGURES = {function.__name__: function
           for function in (hashing, one_agent, eight_agents, torrents, push_cost, last_put, own_disks, tag_during_push, announces, first_kilobytes,
                            capped)}
