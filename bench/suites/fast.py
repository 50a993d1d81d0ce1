"""What limits a pull when the link does not: connections, holders, disks and unpacking."""

import copy
import os
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from bench.clients import REGISTRY_PORT
from bench.clusters import PLAIN_HTTP, start_in
from bench.context import Context
from bench.figure import Figure
from bench.fleet import cold, containerd, image
from bench.fleet.links import Links, inside
from bench.sampling import timed
from bench.suites.fleet import NODES, Deployed, Scenario, measure, start_secured
from tests.support.harness import Agent

UNITS = {"last": "x lower bound", "first_layer": "of the pull", "from_store": "copies"}
SUFFIXES = {False: "", True: "_tls"}
SCENARIOS = (
    Scenario("capped_source", 1, 100, [130_000_000], {"last": 1.4, "from_store": 1.05}, store="upstream", flow_share=1 / 5),
    Scenario("cold_image", 16, 30, image.LAYERS, {"last": 1.15}, store="upstream"),
    Scenario("first_layer", 8, 20, [6_000_000, 1_000_000, 3_000_000, 2000, 300_000, 4_000_000, 200_000], {"first_layer": 0.6, "last": 1.15}),
    Scenario("slow_nodes", 1, 60, [20_000_000], {"last": 1.4}, node_share=1 / 3),
    Scenario("slow_disk", 1, 40, [24_000_000], {"last": 2}, disk_share=1 / 10),
)


def limited(scenario: Scenario, context: Context) -> Iterator[Figure]:
    for is_secure, suffix in SUFFIXES.items():
        # Every run has new agents, which know neither their peers nor their disks.
        runs = [measure(context, replace(scenario, is_secure=is_secure), context.kraken, 1)[0] for _ in range(context.fleet_runs)]
        for key, target in scenario.targets.items():
            yield Figure(f"fast/{scenario.name}_{key}{suffix}", UNITS[key], [run[key] for run in runs], target=None if is_secure else target, at_most=True)


def unpack(context: Context) -> Iterator[Figure]:
    """One host at 150 Mbit/s pulls and unpacks, through its agent and from docker-registry in turn."""

    def seconds(registry: str, tag: str) -> float:
        with inside(links.hosts[0].name), containerd.running(registry) as pull:
            os.sync()
            return timed(partial(pull, tag))

    tags = [f"v{pair}" for pair in range(5)]
    for is_secure, suffix in SUFFIXES.items():
        with Links(NODES, 1) as links, Deployed(context.kraken, agents=1, node_yaml=PLAIN_HTTP, agent_yaml=PLAIN_HTTP) as cluster:
            cold.start_registry(cluster, links.connect().store)
            if is_secure:
                start_secured(cluster, links)
            else:
                start_in(cluster, links.nodes + links.hosts)
            direct = copy.copy(cluster.nodes[0])
            direct.host = links.store.address
            for tag in tags:
                containerd.push([cluster.nodes[0], direct], tag, image.LAYERS)
            links.limit(150, 0)
            ratios = [seconds(f"127.0.0.1:{Agent.registry_port}", tag) / seconds(f"{direct.host}:{REGISTRY_PORT}", tag) for tag in tags]
        yield Figure(f"fast/unpack{suffix}", "x a direct pull", ratios, target=None if is_secure else 0.82, at_most=True)
