"""Steps that several suites use to prepare a cluster."""

import contextlib
import hashlib
from collections.abc import Iterable, Sequence

from tests.support.harness import UNREACHABLE, Agent, Cluster, Node, wait_for, wait_until_leaders_rest
from tests.support.harness.netns import Place

SHARDS = 128
REPOSITORIES = [f"bench/r{index}" for index in range(SHARDS)]
SPREAD_TAG = "bench/r{r}:t{i}"  # over as many of REPOSITORIES as the load has groups
PLAIN_HTTP = "tls: {server: {disabled: true}}\n"  # must be explicit outside loopback


def shard_of(repository: str) -> int:
    """Mirrors src/node/metadata/state/shards.h. Shard 0 is the system group."""
    return int.from_bytes(hashlib.sha256(repository.encode()).digest()[:2], "big") * SHARDS // 65536 + 1


def leader_of(cluster: Cluster, repository: str) -> Node:
    label = cluster.leaders()[shard_of(repository)]
    return next(node for node in cluster.nodes if f"origin{node.index}" == label)


def settle(cluster: Cluster) -> None:
    """Wait until every shard has a stable leader and no replica lags."""

    def caught_up() -> bool:
        with contextlib.suppress(*UNREACHABLE, KeyError):
            status = cluster.nodes[0].status()
            return all(node.get("up", True) for node in status["nodes"]) and all(shard["leader"] and not shard.get("lag") for shard in status["shards"])
        return False

    cluster.wait_ready()
    wait_for(caught_up, 120, "every replica has caught up")
    wait_until_leaders_rest(cluster.nodes)


def add_manifest(cluster: Cluster, repositories: Sequence[str], content: bytes = b"bench") -> str:
    """Add one manifest to each repository, so that tagging it later takes a single log entry. Returns its digest."""
    node = cluster.nodes[0]
    digest = node.push_taggable(repositories[0], content)
    for repository in repositories:
        response = node.put_tag(f"{repository}:first", digest)
        assert response.status == 200, response
    return digest


def evict(agents: Iterable[Agent], digest: str) -> None:
    for agent in agents:
        response = agent.api("DELETE", f"/blobs/{digest}")
        assert response.status == 200, response


def start_in(cluster: Cluster, places: Sequence[Place]) -> None:
    """Start each node, then each agent, in a network namespace of its own."""
    processes = [*cluster.nodes, *cluster.agents]
    for process, place in zip(processes, places, strict=True):
        process.host, process.prefix = place.address, place.prefix
    for node in cluster.nodes:
        node.environment["KRAKEN_OPEN"] = "true"
    for process in processes:
        cluster.write_config(process)
    cluster.start()
