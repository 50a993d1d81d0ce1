"""Rate-limited agents pull one blob, compared with the link's lower bound and with the simulator."""

import os
import re
import statistics
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass

from bench.clusters import PLAIN_HTTP, evict, start_in
from bench.context import Context
from bench.figure import Figure
from bench.host.memory import touched_memory
from tests.support.harness import Cluster
from tests.support.harness.netns import Network

RATE = 20_000_000  # bytes per second in each direction; two cores sustain 16 such hosts
SEEDS = 21  # the time above the lower bound varies threefold between seeds
BURST_MS = 200  # of the product's rate limiter
START_SPREAD_MS = 100  # as in the simulator
NOISE_SECONDS = 0.5  # a smaller excess over the lower bound gives no meaningful ratio


@dataclass(frozen=True)
class Scenario:
    name: str
    hosts: int
    nodes: int
    size: int
    target: float | None = None  # relative to the lower bound
    repeats: int = 1


# With three nodes the excess over the lower bound is mostly noise. With one node it is seconds, which tests the simulator.
SCENARIOS = (
    Scenario("8", hosts=8, nodes=3, size=256 << 20, target=1.1),
    Scenario("16", hosts=16, nodes=3, size=256 << 20, target=1.1),
    Scenario("8_one_node", hosts=8, nodes=1, size=64 << 20, repeats=3),
    Scenario("16_one_node", hosts=16, nodes=1, size=64 << 20, repeats=3),
)


def simulate(context: Context, scenario: Scenario) -> list[float]:
    """Per seed, the seconds until the last host has verified the blob with its share of this machine's CPU."""
    hash_rate = context.clients.run("blob_hash")["with_midstates"] * 1e6 * min(1, len(os.sched_getaffinity(0)) / scenario.hosts)
    options = f"--hosts {scenario.hosts} --origins {scenario.nodes} --layer {scenario.size} --rate {RATE} --burst {BURST_MS} --hash {hash_rate} --seeds {SEEDS}"
    done = subprocess.run([context.options.build / "tests/sim/swarm/swarm_sim", "fleet", *options.split()], capture_output=True, text=True, check=False)
    seconds = re.findall(r"^hashed, last +([\d.]+)", done.stdout, re.MULTILINE)
    assert len(seconds) == SEEDS, done
    return list(map(float, seconds))


def measure(context: Context, scenario: Scenario) -> list[float]:
    """Per run, the seconds until the last host has the blob."""
    limit = f"scheduler: {{conn: {{bandwidth: {{enable: true, egress_bits_per_sec: {8 * RATE}bit, ingress_bits_per_sec: {8 * RATE}bit}}}}}}"
    node_yaml, agent_yaml = f"{PLAIN_HTTP}origin: {{{limit}}}\n", f"{PLAIN_HTTP}{limit}\n"
    seconds = []
    with (
        Network(scenario.nodes + scenario.hosts) as network,
        Cluster(context.kraken, nodes=scenario.nodes, agents=scenario.hosts, node_yaml=node_yaml, agent_yaml=agent_yaml) as cluster,
    ):
        start_in(cluster, network.places)
        for run in range(context.runs * scenario.repeats):
            digest = context.clients.push(cluster.nodes[0], scenario.size, seed=run)["digest"]
            with touched_memory(scenario.hosts * scenario.size):
                seconds.append(context.clients.pull(cluster.agents, digest, within=START_SPREAD_MS)["seconds"])
            evict(cluster.agents, digest)
    return seconds


def capped(context: Context) -> Iterator[Figure]:
    for scenario in SCENARIOS:
        name, bound = f"swarm/capped_{scenario.name}", scenario.size / RATE
        real = measure(context, scenario)
        yield Figure(name, "s", real, [bound], peer="bytes / cap", target=scenario.target, at_most=True)
        simulated = simulate(context, scenario)
        yield Figure(f"{name}_simulated", "s", real, simulated, peer="simulated")
        actual, predicted = statistics.median(real), statistics.median(simulated)
        error, excess = abs(actual - predicted), predicted - bound
        yield Figure(f"{name}_time_off", "%", [100 * error / predicted], target=15, at_most=True)
        if excess >= NOISE_SECONDS:
            yield Figure(f"{name}_beyond_floor_off", "%", [100 * error / excess], target=30, at_most=True)
        else:
            yield Figure(f"{name}_beyond_floor", "s", [actual - bound], [excess], peer="simulated")
