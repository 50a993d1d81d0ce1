"""The cost of moving blobs through real agents."""

from collections.abc import Iterator

from bench.clients import BLOB_BYTES, Result, first_byte_ms
from bench.clusters import evict
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.host.memory import touched_memory
from bench.host.speed import sha256_rate
from bench.sampling import column, interleave
from bench.usage import cpu_during
from tests.support.harness import Cluster, random_bytes

TORRENTS = 1000


def hashing(context: Context) -> Iterator[Figure]:
    runs = [context.clients.run("blob_hash") for _ in range(context.runs)]
    yield Figure("swarm/hashing", "MB/s", [run["with_midstates"] for run in runs], [run["in_order"] for run in runs], peer="in order")


def one_agent(context: Context) -> Iterator[Figure]:
    with context.cluster_pair(nodes=1, agents=1) as clusters:
        agents = clusters[0].agents
        digest = context.clients.push(clusters[0].nodes[0], BLOB_BYTES)["digest"]
        pulled, hashed = [], []
        for _ in range(context.runs):
            hashed.append(sha256_rate(BLOB_BYTES))
            with touched_memory(BLOB_BYTES):
                pulled.append(context.clients.pull(agents, digest)["mb_per_second"])
            evict(agents, digest)
        yield Figure("swarm/one_agent", "MB/s", pulled, hashed, peer="SHA-256, one core", target=0.6)

        (large,) = {context.clients.push(cluster.nodes[0], 2 * BLOB_BYTES)["digest"] for cluster in clusters}

        def first_byte(cluster: Cluster) -> float:
            wait = first_byte_ms(cluster.agents[0], large)
            evict(cluster.agents, large)
            return wait

        yield versus_release("swarm/first_byte", "ms", interleave(first_byte, clusters, context.runs), at_most=True)


def eight_agents(context: Context) -> Iterator[Figure]:
    delivered = 8 * BLOB_BYTES

    def from_nodes(cluster: Cluster) -> float:
        return sum(node.metric("kr_p2p_given_bytes_total") for node in cluster.nodes)

    def measure(cluster: Cluster) -> Result:
        digest = context.clients.push(cluster.nodes[0], BLOB_BYTES, seed=context.next_seed(cluster))["digest"]
        before = from_nodes(cluster)
        with touched_memory(delivered):
            cpu = cpu_during([*cluster.nodes, *cluster.agents], lambda: context.clients.pull(cluster.agents, digest))
        evict(cluster.agents, digest)
        return {"cpu": cpu / (delivered / 1e9), "copies": (from_nodes(cluster) - before) / BLOB_BYTES}

    with context.cluster_pair(agents=8, max_replica=2) as clusters:
        results = interleave(measure, clusters, context.runs)
    yield versus_release("swarm/eight_agents_cpu", "s/GB", column(results, "cpu"), at_most=True)
    yield Figure("swarm/eight_agents_copies", "copies", column(results, "copies")[0], target=1.5, at_most=True)


def torrents(context: Context) -> Iterator[Figure]:
    with Cluster(context.kraken, nodes=1, agents=1) as cluster:
        node, agent = cluster.start().nodes[0], cluster.agents[0]
        for number in range(TORRENTS):
            agent.pull_blob("bench/many", node.push_blob("bench/many", random_bytes(1_100_000, number)))
        assert agent.metric("kr_p2p_torrents") == TORRENTS
        yield Figure(f"swarm/{TORRENTS}_torrents", "MB", [agent.resident_bytes() / 1e6], target=64, at_most=True)
