"""The figures of scripts/bench released: this build beside the released binary of tests/released, in turn, in one run.

Two clusters of three nodes and three agents, each on a /24 of loopback of its own, both running all the time; what one is asked the
other is asked right after. A figure that is worse than the released one's by more than a tenth misses its bar.
"""

import lzma
import os
import stat
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from bench_figure import Figure
from bench_turns import in_turns
from kraken_cluster import Cluster, Node

RELEASED = Path(__file__).parent.parent / "tests" / "released" / "kraken-a5d13ac.xz"
BLOB_BYTES = 256 << 20
BAR = 0.9
Measure = Callable[[Cluster], float]


class Released:
    """`bench` is scripts/bench.py's Bench: its programs, runs and seconds."""

    def __init__(self, bench) -> None:
        self.bench = bench
        self.folder = tempfile.TemporaryDirectory(prefix="kraken-released-")
        self.clusters: list[Cluster] = []

    def close(self, failed: bool) -> None:
        for cluster in self.clusters:
            cluster.close(failed=failed)
        self.folder.cleanup()

    def both(self) -> list[Cluster]:
        """Ours and the released one's, started at the first need."""
        if not self.clusters:
            old = Path(self.folder.name) / "kraken"
            old.write_bytes(lzma.decompress(RELEASED.read_bytes()))
            old.chmod(stat.S_IRWXU)
            self.clusters = [Cluster(kraken, nodes=3, agents=3, max_replica=2) for kraken in (self.bench.kraken, str(old))]
            for cluster in self.clusters:
                cluster.start()
        return self.clusters

    def figure(self, name: str, unit: str, measure: Measure) -> Figure:
        values: list[list[float]] = [[], []]
        for _ in range(self.bench.runs):
            for found, cluster in zip(values, self.both(), strict=True):
                found.append(measure(cluster))
        return held_to_bar(name, unit, values)

    def load(self, method: str, target: str, clients: int, key: str = "per_second") -> list[list[float]]:
        def measure(cluster: Cluster, seconds: float) -> float:
            to = ",".join(f"{node.host}:15004" for node in cluster.nodes)
            words = ["--to", to, "--method", method, "--target", target, "--keys", "100", "--clients", str(clients)]
            return float(self.bench.program("http_rate", *words, "--seconds", str(seconds))[key])

        return in_turns([partial(measure, cluster) for cluster in self.both()], self.bench.runs, self.bench.seconds)


def held_to_bar(name: str, unit: str, values: list[list[float]], at_most: bool = False) -> Figure:
    ours, theirs = values
    return Figure(name, unit, ours, bar=1 / BAR if at_most else BAR, peer="released", peer_values=theirs, at_most=at_most)


def first(cluster: Cluster) -> Node:
    return cluster.nodes[0]


def tags(released: Released) -> Iterator[Figure]:
    for cluster in released.both():
        digest = first(cluster).push_taggable("bench/tags", b"bench")
    put, get = f"/tags/bench%2Ftags%3At{{i}}/digest/{digest}", "/tags/bench%2Ftags%3At{i}"
    yield held_to_bar("released_tag_puts_64_clients", "1/s", released.load("PUT", put, 64))
    yield held_to_bar("released_tag_gets_64_clients", "1/s", released.load("GET", get, 64))
    yield held_to_bar("released_tag_put_one_client_p50", "ms", released.load("PUT", put, 1, "p50_ms"), at_most=True)


def blobs(released: Released) -> Iterator[Figure]:
    digests: dict[Cluster, str] = {}

    def push(cluster: Cluster) -> float:
        seed = str(int.from_bytes(os.urandom(6), "big"))
        to = f"{first(cluster).host}:15000"
        done = released.bench.program("blob_push", "--to", to, "--repository", "bench/push", "--bytes", str(BLOB_BYTES), "--seed", seed)
        digests[cluster] = done["digest"]
        return float(done["mb_per_second"])

    def pull(cluster: Cluster, cold: bool) -> float:
        agents, digest = cluster.agents if cold else cluster.agents[:1], digests[cluster]
        for agent in agents if cold else []:
            agent.api("DELETE", f"/blobs/{digest}")
        hosts = ",".join(f"{agent.host}:16000" for agent in agents)
        return float(released.bench.program("blob_pull", "--from", hosts, "--target", f"/v2/bench/push/blobs/{digest}")["mb_per_second"])

    yield released.figure("released_push_256mb", "MB/s", push)
    yield released.figure("released_pull_cold_three_agents", "MB/s", lambda cluster: pull(cluster, cold=True))
    yield released.figure("released_pull_cached", "MB/s", lambda cluster: pull(cluster, cold=False))


FIGURES = {"tags": tags, "blobs": blobs}
