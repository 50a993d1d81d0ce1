"""Real agents with deployed settings pull one image at once. Nodes have the same links as hosts."""

import contextlib
import json
import random
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from bench.clients import REGISTRY_PORT
from bench.clusters import PLAIN_HTTP, start_in
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.fleet import cold, image
from bench.fleet.links import QUEUE_MS, Links, inside
from bench.fleet.threads import seconds_by_thread
from bench.host.memory import touched_memory
from tests.support.harness import Agent, Cluster, random_bytes, request, wait_for
from tests.support.harness.client import SECURE
from tests.support.harness.processes import Process
from tests.support.harness.slow_disks import slow_file_system

NODES = 3
FLEET_SIZES = (1, 4, 16, 64)
REGISTRY_QUEUE_MS = 1000  # with a short queue, some of the 60 connections on a server's link starve and time out
TCP_PAYLOAD = 1448 / 1514
UNITS = {"last": "x lower bound", "copies": "from nodes", "ingress": "x image", "requests": "per host", "busy": "% of the CPU"}
FLOWS = ("between_nodes", "from_store", "across_zones")  # reported where a scenario has a target for them


@dataclass(frozen=True, eq=False)
class Scenario:
    name: str
    hosts: int
    mbit: float  # low enough for two cores; 0: unlimited
    layers: Sequence[int]
    targets: dict[str, float]
    round_trip_ms: float = 0
    is_secure: bool = False
    store: str = ""  # "upstream" or "bucket": only that has the image
    cache_bytes: int = 0
    zones: int = 0
    spread: float = 0  # lower bounds over which the hosts start; each is timed from its own start
    vanishing: int = 0  # hosts that lose their link halfway; they are not timed
    # Of a host's link:
    node_share: float = 1
    flow_share: float = 0  # each connection to the store
    disk_share: float = 0  # each cache disk
    piece_length: int = 0  # 0: the default

    def __call__(self, context: Context) -> Iterator[Figure]:
        ours = measure(context, self, context.kraken, context.fleet_runs)
        yield Figure(f"fleet/{self.name}_seconds", "s", [run["seconds"] for run in ours], [ours[0]["bound"]], peer="lower bound")
        for key, unit in (UNITS | {flow: "copies" for flow in FLOWS if flow in self.targets}).items():
            yield Figure(f"fleet/{self.name}_{key}", unit, [run[key] for run in ours], target={"busy": 80, **self.targets}.get(key), at_most=True)
        if context.options.no_peers or self.store or self.cache_bytes:
            return
        for peer, binary in (("released", context.binaries()[1]), ("docker-registry", None)):
            theirs = measure(context, self, binary, context.fleet_runs)
            for key in ("last", "copies"):
                yield Figure(f"fleet/{self.name}_{key}_{peer}", UNITS[key], [run[key] for run in ours], [run[key] for run in theirs], peer=peer)


SCENARIOS = (
    Scenario("16_tls", 16, 15, image.LAYERS, {"last": 1.15, "copies": 3.5}, is_secure=True),
    Scenario("cold_tls", 16, 15, image.LAYERS, {"last": 1.3, "copies": 4}, is_secure=True, store="upstream"),
    Scenario("16", 16, 30, image.LAYERS, {"last": 1.15, "copies": 3.5, "ingress": 1.05, "requests": 20}),
    Scenario("fast_tls", 4, 400, [size * 6 for size in image.LAYERS], {"last": 1.25}, is_secure=True),
    Scenario("64", 64, 7, image.LAYERS, {"last": 1.15, "copies": 4, "ingress": 1.05}),
    *(Scenario(f"cold_{store}", 16, 30, image.LAYERS, {"last": 1.3, "copies": 4, "between_nodes": 2.5, "from_store": 1.05}, store=store) for store in ("upstream", "bucket")),
    Scenario("cold_64", 64, 7, image.LAYERS, {"last": 1.5}, store="upstream"),
    Scenario("oversized", 8, 60, [140_000_000], {"last": 1.5, "copies": 4.5}, cache_bytes=100_000_000),
    Scenario("zones_12", 12, 30, image.LAYERS, {"last": 1.25, "across_zones": 4.5}, zones=3),
    Scenario("zones_36", 36, 12, image.LAYERS, {"last": 1.25, "across_zones": 4.5}, zones=3),
    Scenario("zones_in_turn", 12, 200, image.LAYERS, {"last": 1.25, "across_zones": 4.5}, zones=3, spread=15),
    Scenario("spread", 16, 30, image.LAYERS, {"last": 1.25}, spread=1),
    Scenario("vanishing", 16, 30, image.LAYERS, {"last": 1.25}, vanishing=4),
    Scenario("secure", 8, 32, image.LAYERS, {"last": 1.25}, round_trip_ms=20, is_secure=True),
    Scenario("3500kb", 100, 4, [3_500_000], {"last": 3, "copies": 8}),
    Scenario("800kb", 40, 4, [800_000], {"last": 1.5}),
    Scenario("900kb", 100, 4, [900_000], {"last": 6, "copies": 15}),
)


class Deployed(Cluster):
    """The installers' agent settings that affect a pull. Nodes keep three copies, which is the harder case."""

    zones = 0

    def agent_section(self, process: Process) -> str:
        return super().agent_section(process) + (f"  zone: z{process.index % self.zones}\n" if self.zones else "")


def start_secured(cluster: Cluster, links: Links) -> None:
    """With TLS, permissions and encrypted pieces."""
    processes = [*cluster.nodes, *cluster.agents]
    for process, place in zip(processes, links.nodes + links.hosts, strict=True):
        process.host, process.prefix = place.address, place.prefix
    directories = cluster.certify()
    rules = [{"repositories": ["**"], "to": [who], "may": may} for who, may in (("user:ci", ["push", "admin"]), ("group:agents", ["pull"]))]
    agent_yaml, node_yaml = (text.replace(PLAIN_HTTP, "") for text in (cluster.agent_yaml, cluster.node_yaml))
    for process in processes:
        tls = f"tls: {{dir: {directories[process.name]}}}\np2p: {{encryption: 'on'}}\n"
        cluster.agent_yaml = agent_yaml + tls
        cluster.node_yaml = f"{node_yaml}{tls}access: {json.dumps({'rules': rules})}\n"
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
    agents, nodes = seconds_by_thread(cluster.agents), seconds_by_thread(cluster.nodes)
    return {"requests": requests, "agent_cpu": sum(agents.values()), "node_cpu": sum(nodes.values()), **links.traffic()}


def idle_and_all_ticks() -> tuple[int, int]:
    ticks = [int(word) for word in Path("/proc/stat").read_text(encoding="ascii").split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def race(cluster: Cluster, links: Links, scenario: Scenario, mbit: float, tag: str, login: Callable[[], dict[str, str]] = dict, registry: str = "") -> dict[str, float]:
    def pull(index: int) -> float:
        time.sleep(bound * scenario.spread * index / scenario.hosts)
        server = ("127.0.0.1", Agent.registry_port) if cluster.agents else (cluster.nodes[index % NODES].host, REGISTRY_PORT)
        with inside(links.hosts[index].name):
            return image.pull(*server, tag, first_layers=first_layers, login=login, registry=registry)

    size = sum(scenario.layers)
    bound = size * 8 / (mbit * 1e6 * TCP_PAYLOAD) if mbit else 1
    first_layers: list[float] = []
    with touched_memory(size * scenario.hosts), ThreadPoolExecutor(scenario.hosts) as pool:
        before = counters(cluster, links)
        ticks_before = idle_and_all_ticks()
        pulls = [pool.submit(pull, index) for index in range(scenario.hosts)]
        time.sleep(bound / 2 if scenario.vanishing else 0)
        with links.vanished(links.hosts[: scenario.vanishing]):
            seconds = max(one.result() for one in pulls[scenario.vanishing :])
        idle, ticks = (now - then for now, then in zip(idle_and_all_ticks(), ticks_before, strict=True))
    time.sleep(0.5)  # the agents' final reports count too
    used = {key: value - before[key] for key, value in counters(cluster, links).items()}
    return {
        "seconds": seconds,
        "bound": bound,
        "first_layer": max(first_layers) / seconds,
        "all_cpu": (used["agent_cpu"] + used["node_cpu"]) / (size * scenario.hosts / 1e9),
        "last": seconds / bound,
        "agent_cpu": used["agent_cpu"] / (size * scenario.hosts / 1e9),
        "copies": used["from_nodes"] / size,
        **{key: used.get(key, 0) / size for key in FLOWS},
        "ingress": used["into_hosts"] / size / scenario.hosts,
        "requests": used["requests"] / scenario.hosts,
        "busy": 100 * (1 - idle / ticks),
    }


def measure(context: Context, scenario: Scenario, binary: str | None, runs: int) -> list[dict[str, float]]:
    """Without a binary, docker-registry serves the hosts directly, over plain HTTP."""
    tags, mbit = [f"v{run}" for run in range(runs)], context.options.mbit or scenario.mbit
    with (
        Links(NODES, scenario.hosts) as links,
        Deployed(binary or context.kraken, agents=scenario.hosts if binary else 0, node_yaml=PLAIN_HTTP, agent_yaml=PLAIN_HTTP) as cluster,
        contextlib.ExitStack() as disks,
    ):
        links.connect()
        cluster.zones = scenario.zones
        for zone in range(scenario.zones):
            near = links.nodes[zone :: scenario.zones] + links.hosts[zone :: scenario.zones]
            links.count("across_zones", near, [place for place in links.nodes + links.hosts if place not in near])
        if scenario.cache_bytes:
            cluster.agent_yaml = f"  size: {scenario.cache_bytes}B\n{cluster.agent_yaml}"
        if scenario.piece_length:
            cluster.node_yaml += f"metainfogen: {{piece_lengths: {{0: {scenario.piece_length}B}}}}\n"
        rate = mbit * 1e6 * TCP_PAYLOAD / 8
        for agent in cluster.agents if scenario.disk_share else []:
            disks.enter_context(slow_file_system(agent.folder, int(rate * scenario.disk_share)))
        if scenario.store:
            cold.start_store(cluster, links.store, scenario.store, int(rate * scenario.flow_share))
        if binary is None:
            start_registries(cluster, links)
        elif scenario.is_secure:
            start_secured(cluster, links)
        else:
            start_in(cluster, links.nodes + links.hosts)
        if scenario.store:
            cold.fill_store(cluster, links.store, scenario.store, tags, scenario.layers)
            links.count("from_nodes", links.nodes, links.hosts)
            links.count("between_nodes", links.nodes, links.nodes)
        else:
            digests = [digest for tag in tags for digest in image.push(cluster.nodes[0], tag, scenario.layers)]
            wait_for(lambda: not binary or all(node.has_file(digest) for node in cluster.nodes for digest in digests), 120, "every node has the image")
        if mbit:
            links.limit(mbit, scenario.round_trip_ms, scenario.node_share, QUEUE_MS if binary else REGISTRY_QUEUE_MS)
        return [race(cluster, links, scenario, mbit, tag) for tag in tags]


def beside_registry(context: Context) -> Iterator[Figure]:
    """Three nodes against three servers of docker-registry, whose time grows with the fleet. So the image is small."""
    for hosts in FLEET_SIZES:
        scenario = Scenario("", hosts, 10, [size // 4 + 1 for size in image.LAYERS], {})
        ours, theirs = (measure(context, scenario, binary, context.fleet_runs) for binary in (context.kraken, None))
        for key, unit in {"seconds": "s", "copies": UNITS["copies"], "busy": UNITS["busy"]}.items():
            yield Figure(f"fleet/beside_registry_{hosts}_{key}", unit, [run[key] for run in ours], [run[key] for run in theirs], peer="docker-registry")


def cold_against_warm(context: Context) -> Iterator[Figure]:
    """A runtime can unpack only once it has the first layer, so its time counts as well as the last host's."""
    for name, layers in (("layer", [sum(image.LAYERS)]), ("image", image.LAYERS)):
        ours, warm = (measure(context, Scenario("", 6, 40, layers, {}, store=store), context.kraken, context.fleet_runs) for store in ("upstream", ""))
        yield Figure(f"paths/cold_{name}", "s", [run["seconds"] for run in ours], [run["seconds"] for run in warm], peer="warm", target=1.05, at_most=True)
    first_layers = ([run["first_layer"] * run["seconds"] for run in runs] for runs in (ours, warm))
    yield Figure("paths/cold_first_layer", "s", next(first_layers), next(first_layers), peer="warm")


def round_trips(context: Context) -> Iterator[Figure]:
    """On a link so long and fast that only round trips count. Every run has a new agent, without connections to peers."""
    scenario = Scenario("", 1, 10_000, image.LAYERS, {}, round_trip_ms=200)
    ours, theirs = ([measure(context, scenario, binary, 1)[0]["seconds"] / 0.2 for _ in range(context.runs)] for binary in (context.kraken, None))
    yield Figure("fleet/round_trips", "per image", ours, theirs, peer="docker-registry", target=1, at_most=True)


def cpu(context: Context) -> Iterator[Figure]:
    """Four agents on unlimited links."""
    for name, is_secure in (("plain", False), ("encrypted", True)):
        scenario = Scenario("", 4, 0, image.LAYERS, {}, is_secure=is_secure)
        ours, theirs = ([run["agent_cpu"] for run in measure(context, scenario, binary, context.runs)] for binary in context.binaries())
        yield versus_release(f"fleet/agent_cpu_{name}", "s/GB", (ours, theirs), at_most=True)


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
