"""Real agents with deployed settings pull one image at once. Nodes have the same links as hosts."""

import json
import random
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from bench.clients import REGISTRY_PORT
from bench.clusters import PLAIN_HTTP, start_in
from bench.context import Context
from bench.figure import Figure
from bench.fleet import cold, image
from bench.fleet.links import Links, inside
from bench.host.memory import touched_memory
from tests.harness import Agent, Cluster, random_bytes, request, wait_for
from tests.harness.client import SECURE
from tests.harness.processes import Process

NODES = 3
TCP_PAYLOAD = 1448 / 1514
UNITS = {"last": "x lower bound", "copies": "from nodes", "ingress": "x image", "requests": "per host", "busy": "% of the CPU"}
COLD_UNITS = {"between_nodes": "copies", "from_store": "copies"}


@dataclass(frozen=True, eq=False)
class Scenario:
    name: str
    hosts: int
    mbit: float  # low enough for two cores
    layers: Sequence[int]
    targets: dict[str, float]
    round_trip_ms: float = 0
    is_secure: bool = False
    store: str = ""  # "upstream" or "bucket": only that has the image
    cache_bytes: int = 0

    def __call__(self, context: Context) -> Iterator[Figure]:
        ours = measure(context, self, context.kraken)
        for key, unit in (UNITS | (COLD_UNITS if self.store else {})).items():
            yield Figure(f"fleet/{self.name}_{key}", unit, [run[key] for run in ours], target={"busy": 80, **self.targets}.get(key), at_most=True)
        if context.options.no_peers or self.store or self.cache_bytes:
            return
        for peer, binary in (("released", context.binaries()[1]), ("docker-registry", None)):
            theirs = measure(context, self, binary)
            for key in ("last", "copies"):
                yield Figure(f"fleet/{self.name}_{key}_{peer}", UNITS[key], [run[key] for run in ours], [run[key] for run in theirs], peer=peer)


SCENARIOS = (
    Scenario("16", 16, 30, image.LAYERS, {"last": 1.15, "copies": 3.5, "ingress": 1.05, "requests": 20}),
    Scenario("64", 64, 7, image.LAYERS, {"last": 1.3, "copies": 4, "ingress": 1.05}),
    *(Scenario(f"cold_{store}", 16, 30, image.LAYERS, {"last": 1.3, "copies": 4, "between_nodes": 2.5, "from_store": 1.05}, store=store) for store in ("upstream", "bucket")),
    Scenario("cold_64", 64, 7, image.LAYERS, {"last": 1.5}, store="upstream"),
    Scenario("oversized", 8, 60, [140_000_000], {"last": 1.5, "copies": 4.5}, cache_bytes=100_000_000),
    Scenario("secure", 8, 32, image.LAYERS, {"last": 1.25}, round_trip_ms=20, is_secure=True),
    Scenario("3500kb", 100, 4, [3_500_000], {"last": 3, "copies": 8}),
    Scenario("900kb", 100, 4, [900_000], {"last": 6, "copies": 15}),
)


class Deployed(Cluster):
    """The installers' agent settings that affect a pull. Nodes keep three copies, which is the harder case."""

    def agent_section(self, process: Process) -> str:
        return super().agent_section(process) + "  tags: stale_without_quorum\n"


def start_secured(cluster: Cluster, links: Links) -> None:
    """With TLS, permissions and encrypted pieces."""
    processes = [*cluster.nodes, *cluster.agents]
    for process, place in zip(processes, links.nodes + links.hosts, strict=True):
        process.host, process.prefix = place.address, place.prefix
    directories = cluster.certify()
    rules = [{"repositories": ["**"], "to": [who], "may": may} for who, may in (("user:ci", ["push", "admin"]), ("group:agents", ["pull"]))]
    for process in processes:
        cluster.agent_yaml = f"tls: {{dir: {directories[process.name]}}}\np2p: {{encryption: 'on'}}\n"
        cluster.node_yaml = f"{cluster.agent_yaml}access: {json.dumps({'rules': rules})}\n"
        cluster.write_config(process)
    client = cluster.issue_client("ci")
    for process in processes:
        SECURE[process.host] = client
        cluster.cleanup.callback(SECURE.pop, process.host)
    cluster.start()


def start_registries(cluster: Cluster, links: Links) -> None:
    """In place of the nodes, over one directory."""
    for node, place in zip(cluster.nodes, links.nodes, strict=True):
        node.host = place.address
        cold.start_registry(cluster, place)


def counters(cluster: Cluster, links: Links) -> dict[str, float]:
    requests = sum(node.metric("kr_http_requests_total") - node.metric("kr_http_requests_total", server="admin") for node in cluster.nodes if node.process)
    return {"requests": requests, **links.traffic()}


def idle_and_all_ticks() -> tuple[int, int]:
    ticks = [int(word) for word in Path("/proc/stat").read_text(encoding="ascii").split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def race(cluster: Cluster, links: Links, scenario: Scenario, mbit: float, tag: str) -> dict[str, float]:
    def pull(index: int) -> float:
        server = ("127.0.0.1", Agent.registry_port) if cluster.agents else (cluster.nodes[index % NODES].host, REGISTRY_PORT)
        with inside(links.hosts[index].name):
            return image.pull(*server, tag)

    size = sum(scenario.layers)
    with touched_memory(size * scenario.hosts), ThreadPoolExecutor(scenario.hosts) as pool:
        before = counters(cluster, links)
        ticks_before, start = idle_and_all_ticks(), time.monotonic()
        seconds = max(pool.map(pull, range(scenario.hosts))) - start
        idle, ticks = (now - then for now, then in zip(idle_and_all_ticks(), ticks_before, strict=True))
    time.sleep(0.5)  # the agents' final reports count too
    used = {key: value - before[key] for key, value in counters(cluster, links).items()}
    return {
        "last": seconds / (size * 8 / (mbit * 1e6 * TCP_PAYLOAD)),
        "copies": used["from_nodes"] / size,
        **{key: used.get(key, 0) / size for key in COLD_UNITS},
        "ingress": used["into_hosts"] / size / scenario.hosts,
        "requests": used["requests"] / scenario.hosts,
        "busy": 100 * (1 - idle / ticks),
    }


def measure(context: Context, scenario: Scenario, binary: str | None) -> list[dict[str, float]]:
    """Without a binary, docker-registry serves the hosts directly, over plain HTTP."""
    tags, mbit = [f"v{run}" for run in range(context.runs)], context.options.mbit or scenario.mbit
    with (
        Links(NODES, scenario.hosts) as links,
        Deployed(binary or context.kraken, agents=scenario.hosts if binary else 0, node_yaml=PLAIN_HTTP, agent_yaml=PLAIN_HTTP) as cluster,
    ):
        links.connect()
        if scenario.cache_bytes:
            cluster.agent_yaml = f"  size: {scenario.cache_bytes}\n{cluster.agent_yaml}"
        if scenario.store:
            cold.start_store(cluster, links.store, scenario.store)
        if binary is None:
            start_registries(cluster, links)
        elif scenario.is_secure:
            start_secured(cluster, links)
        else:
            start_in(cluster, links.nodes + links.hosts)
        if scenario.store:
            cold.fill_store(cluster, links.store, scenario.store, tags, scenario.layers)
            links.count_flows()
        else:
            digests = [digest for tag in tags for digest in image.push(cluster.nodes[0], tag, scenario.layers)]
            wait_for(lambda: not binary or all(node.has_file(digest) for node in cluster.nodes for digest in digests), 120, "every node has the image")
        links.limit(mbit, scenario.round_trip_ms)
        return [race(cluster, links, scenario, mbit, tag) for tag in tags]


def lazy(context: Context) -> Iterator[Figure]:
    """A snapshotter probes four layers of 24 MiB and reads 1.5 MB more, 50 KB at a time, over 40 Mbit/s."""
    size, chunk, chance = 24 << 20, 50_000, random.Random(1)
    reads = [(layer, first, length) for layer in range(4) for first, length in ((0, 2), (size - chunk, chunk))]
    reads += [(chance.randrange(4), chance.randrange(size // chunk) * chunk, chunk) for _ in range(30)]
    layers = [random_bytes(size, index) for index in range(4)]

    def seconds(host: str, port: int) -> float:
        start = time.monotonic()
        for layer, first, length in reads:
            answer = request("GET", host, port, f"/v2/{image.REPOSITORY}/blobs/{digests[layer]}", headers={"Range": f"bytes={first}-{first + length - 1}"})
            assert answer.body == layers[layer][first : first + length], answer.status
        return time.monotonic() - start

    ratios = []
    with Links(1, context.runs) as links, Deployed(context.kraken, nodes=1, agents=context.runs, node_yaml=PLAIN_HTTP, agent_yaml=PLAIN_HTTP) as cluster:
        start_in(cluster, links.connect().nodes + links.hosts)
        digests = cluster.nodes[0].push_image(image.REPOSITORY, "lazy", layers)[1]
        links.limit(40, 0)
        for agent, place in zip(cluster.agents, links.hosts, strict=True):
            with inside(place.name):
                direct = seconds(cluster.nodes[0].host, REGISTRY_PORT)
                ratios.append(seconds("127.0.0.1", Agent.registry_port) / direct)
            agent.stop()
    yield Figure("fleet/lazy", "x a node directly", ratios, target=2, at_most=True)
