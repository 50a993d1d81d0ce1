"""CPU seconds per GB of agents and nodes on unlimited links, against a minimal program that does the same work."""

import json
import statistics
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path

from bench.clusters import PLAIN_HTTP, start_in
from bench.context import Context
from bench.figure import Figure
from bench.fleet import image
from bench.fleet.links import Links, inside
from bench.fleet.threads import seconds_by_thread
from bench.host.memory import touched_memory
from bench.suites.fleet import NODES, Deployed, Scenario, measure, start_secured
from tests.support.harness import Cluster, digest_of, random_bytes, wait_for
from tests.support.harness.upstream import certificate

HOSTS = 4
LAYER_BYTES = 240 << 20
LARGEST_PIECE = 32 << 20
# The receiver's work, and whether the sender's counts too.
HOPS = {"pull": (["--serve"], True), "source": (["--first", "--sync"], False), "copy": (["--sync"], True)}
TARGETS = {False: {"layer": 1.5, "image": 2.3, "cold": 1.6, "push": 1.35}, True: {"layer": 1.5, "image": 1.9, "cold": 1.6, "push": 1.45}}


def least(context: Context, is_secure: bool) -> dict[str, float]:
    """The minimal program's CPU seconds per GB, for each kind of hop."""

    def hop(options: list[str], counts_sender: bool) -> float:
        with inside(links.nodes[0].name):
            sender = subprocess.Popen([program, blob, *common, "--send"], stdout=subprocess.PIPE)
        with sender, inside(links.hosts[0].name), touched_memory(LAYER_BYTES):
            assert sender.stdout and sender.stdout.readline(), "the sender did not start"
            try:
                received = json.loads(subprocess.check_output([program, f"{blob}.copy", *common, *options]))
                sent = json.loads(sender.communicate()[0])
            finally:
                sender.kill()
        assert received["digest"] == sent["digest"]
        return float(received["cpu"] + sent["cpu"] * counts_sender)

    program = str(context.options.build / "bench/floor")
    with Links(1, 1) as links, tempfile.TemporaryDirectory() as directory:
        address, blob = links.connect().nodes[0].address, f"{directory}/blob"
        Path(blob).write_bytes(random_bytes(LAYER_BYTES, 1))
        common = [address, *(["--pem", certificate(directory, "floor", address, 1)] if is_secure else [])]
        return {name: statistics.median(hop(*work) for _ in range(context.runs)) for name, work in HOPS.items()}


def pushes(context: Context, is_secure: bool, count: int, size: int, select: Callable[[Cluster], dict[str, float]], total: Callable[[list[float]], float]) -> list[float]:
    """`count` layers go to one node at once. The result is the `total` of the threads that `select` returns."""

    def push(run: int) -> float:
        layers = [random_bytes(size, f"{run}/{index}") for index in range(count)]
        digests = list(map(digest_of, layers))
        with touched_memory(NODES * count * size), ThreadPoolExecutor(count) as pool:
            before = select(cluster)
            list(pool.map(partial(cluster.nodes[0].push_blob, image.REPOSITORY), layers))
            wait_for(lambda: all(node.has_file(digest) for node in cluster.nodes for digest in digests), 120, "every node has the layers")
            return total([seconds - before.get(name, 0) for name, seconds in select(cluster).items()]) / (count * size / 1e9)

    with Links(NODES, 0) as links, Deployed(context.kraken, agents=0, node_yaml=f"{PLAIN_HTTP}threads: {{files: 8}}\n") as cluster:
        if is_secure:
            start_secured(cluster, links.connect())
        else:
            start_in(cluster, links.connect().nodes)
        return [push(run) for run in range(context.runs)]


def costs(is_secure: bool, context: Context) -> Iterator[Figure]:
    def figure(name: str, values: list[float], minimum: float) -> Figure:
        return Figure(f"floor/{name}{suffix}", "s/GB", values, [minimum], peer="a minimal program", target=TARGETS[is_secure][name], at_most=True)

    def pulls(name: str, scenario: Scenario, minimum: float) -> Iterator[Figure]:
        runs = measure(context, scenario, context.kraken, context.runs)
        totals[name] = [run["all_cpu"] for run in runs]
        yield figure(name, totals[name], minimum)
        yield Figure(f"floor/{name}{suffix}_agents", "s/GB", [run["agent_cpu"] for run in runs])
        # Per GB that the nodes fetch, or else send.
        yield Figure(f"floor/{name}{suffix}_nodes", "s/GB", [(run["all_cpu"] - run["agent_cpu"]) * HOSTS / (1 if scenario.store else run["copies"]) for run in runs])

    suffix = "_tls" if is_secure else ""
    totals: dict[str, list[float]] = {}
    hops = least(context, is_secure)
    stored = hops["source"] + (NODES - 1) * hops["copy"]
    layer = Scenario("", HOSTS, 0, [LAYER_BYTES], {}, is_secure=is_secure)
    yield from pulls("layer", layer, hops["pull"])
    yield from pulls("image", replace(layer, layers=image.LAYERS), hops["pull"])
    yield from pulls("cold", replace(layer, store="upstream"), hops["pull"] + stored / HOSTS)
    yield figure("push", pushes(context, is_secure, 1, LAYER_BYTES, lambda cluster: seconds_by_thread(cluster.nodes), sum), stored)
    if is_secure:
        return
    busiest = pushes(context, False, 6, 40 << 20, lambda cluster: seconds_by_thread(cluster.nodes[:1]), max)
    yield Figure("floor/six_pushes_busiest_thread", "s/GB", busiest, [hops["source"]], peer="a minimal program", target=0.3, at_most=True)
    long_pieces = [run["all_cpu"] for run in measure(context, replace(layer, piece_length=LARGEST_PIECE), context.kraken, context.runs)]
    yield Figure("floor/long_pieces", "s/GB", long_pieces, totals["layer"], peer="the usual pieces", target=1.1, at_most=True)


def plain(context: Context) -> Iterator[Figure]:
    yield from costs(False, context)


def tls(context: Context) -> Iterator[Figure]:
    yield from costs(True, context)
