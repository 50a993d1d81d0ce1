"""The production profile under more load than its nodes, whose CPU time is limited, can serve."""

import contextlib
import http.client
import itertools
import multiprocessing
import os
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from bench.context import Context
from bench.figure import Figure
from bench.fleet import image
from tests.support.harness import Agent, Production, digest_of, wait_for
from tests.support.harness.access import basic
from tests.support.harness.cpu_limit import cpu_limit

NODE_CORES = 0.05
HOSTS = 16
LAYERS = (300_000, 20_000)
BURST_SECONDS = 20  # of work at the nodes' capacity
FLOOD_CONNECTIONS = 48
FLOOD_ALONE_SECONDS = 8
AGENT_PORT = 16000

Pull = Callable[[], float]


class Site(Production):
    eviction = Production.eviction | {"idle": "1h"}
    tags = (f"v{number}" for number in itertools.count())

    def pulls(self, count: int, is_cold: bool, hosts: Sequence[Agent] = ()) -> list[Pull]:
        """Of new images, each by all hosts. Returns once the nodes have finished storing them."""
        made: list[Pull] = []
        while len(made) < count:
            tag, layers = next(self.tags), [os.urandom(size) for size in LAYERS]
            if is_cold:
                self.upstream.image(tag, layers)
            else:
                self.nodes[0].push_image("team-a/app", tag, layers)
            made += [partial(image.pull, host.host, AGENT_PORT, tag, "upstream/app" if is_cold else "team-a/app") for host in hosts or self.agents]
        counts = [-1.0, self.total("kr_tasks_run_total")]
        while counts[-1] != counts[-2]:
            time.sleep(2)
            counts.append(self.total("kr_tasks_run_total"))
        return made[:count]

    def total(self, name: str, **labels: str) -> float:
        return sum(node.metric(name, **labels) for node in self.nodes)


def offer(pulls: Sequence[Pull], per_second: float, at_once: int) -> tuple[float, int]:
    """Returns the completed pulls per second, and how many failed."""
    began, futures = time.monotonic(), []
    with ThreadPoolExecutor(at_once) as pool:
        for index, pull in enumerate(pulls):
            time.sleep(max(0, began + index / per_second - time.monotonic()))
            futures.append(pool.submit(pull))
    failures = [error for future in futures if (error := future.exception())]
    for error in failures[:3]:
        print(f"a pull failed: {error!r}")
    return (len(pulls) - len(failures)) / (time.monotonic() - began), len(failures)


def latencies(pulls: Sequence[Pull]) -> list[float]:
    return [1000 * pull() for pull in pulls]


def bursts(context: Context, is_cold: bool) -> Iterator[Figure]:
    """The capacity is the rate with two pulls running per host."""
    name = "cold" if is_cold else "warm"
    with Site(context.kraken, agents=HOSTS) as site:
        site.start()
        offer(site.pulls(4 * HOSTS, is_cold), float("inf"), 2 * HOSTS)
        before, after = (site.pulls(15, is_cold, site.agents[:1]) for _ in range(2))
        sample = site.pulls(8 * HOSTS, is_cold)
        elections = site.total("kr_raft_leader_changes_total")
        with cpu_limit(site.nodes, NODE_CORES):
            idle = latencies(before)
            capacity, failed = offer(sample, float("inf"), 2 * HOSTS)
        rates = {}
        for factor in (1, 3, 10):
            pulls = site.pulls(int(capacity * BURST_SECONDS), is_cold)
            with cpu_limit(site.nodes, NODE_CORES):
                rates[factor], failures = offer(pulls, factor * capacity, len(pulls))
            failed += failures
        with cpu_limit(site.nodes, NODE_CORES):
            time.sleep(10)
            recovered = latencies(after)
        for factor, rate in rates.items():
            yield Figure(f"{name} pulls offered at {factor} x capacity", "1/s", [rate], [max(capacity, *rates.values())], peer="peak", target=0.8)
        yield Figure(f"{name} pulls that failed", "pulls", [failed], target=0, at_most=True)
        yield Figure(f"leader changes during {name} pulls", "changes", [site.total("kr_raft_leader_changes_total") - elections], target=0, at_most=True)
        yield Figure(f"{name} pull 10 s after the load", "ms", recovered, idle, peer="idle", target=1.5, at_most=True)


def warm(context: Context) -> Iterator[Figure]:
    return bursts(context, is_cold=False)


def cold(context: Context) -> Iterator[Figure]:
    return bursts(context, is_cold=True)


def send_flood(site: Site, pushes: bool) -> None:
    """Bob's requests to all nodes, until the process is killed."""

    def send(index: int) -> None:
        connection = http.client.HTTPSConnection(site.nodes[index % 3].host, 15000, context=site.no_certificate)
        while True:
            body = os.urandom(100_000) if pushes else b""
            method, path = ("POST", f"blobs/uploads/?digest={digest_of(body)}") if pushes else ("GET", "manifests/v1")
            try:
                connection.request(method, f"/v2/team-b/app/{path}", body, basic("bob"))
                connection.getresponse().read()
            except (OSError, http.client.HTTPException):
                connection.close()

    with ThreadPoolExecutor(FLOOD_CONNECTIONS) as pool:
        list(pool.map(send, range(FLOOD_CONNECTIONS)))


def flood(context: Context) -> Iterator[Figure]:
    with Site(context.kraken, agents=1) as site:
        site.start().nodes[0].push_image("team-b/app", "v1", [b"layer"])
        latencies(site.pulls(10, False))
        samples = [site.pulls(20, False) for _ in range(3)]
        with cpu_limit(site.nodes, NODE_CORES):
            idle = latencies(samples.pop())
        for kind, code in (("pulls", "200"), ("pushes", "201")):
            served = partial(site.total, "kr_http_requests_total", server="proxy", code=code)
            enough = served() + 2 * FLOOD_CONNECTIONS
            sender = multiprocessing.get_context("fork").Process(target=send_flood, args=(site, kind == "pushes"))
            with contextlib.ExitStack() as stack:
                sender.start()
                stack.callback(sender.kill)
                wait_for(partial(lambda count, least: count() > least, served, enough), 60, "the flood is served", 0.5)
                stack.enter_context(cpu_limit(site.nodes, NODE_CORES))
                before, began = served(), time.monotonic()
                beside = latencies(samples.pop())
                rate = (served() - before) / (time.monotonic() - began)
                time.sleep(FLOOD_ALONE_SECONDS)  # until the nodes have forgotten the pulls
                before, began = served(), time.monotonic()
                time.sleep(FLOOD_ALONE_SECONDS)
                alone = (served() - before) / (time.monotonic() - began)
            yield Figure(f"small pull beside a flood of {kind}", "ms", beside, idle, peer="idle", target=3, at_most=True, summary=statistics.mean)
            yield Figure(f"rate of the flood of {kind} beside the pulls", "1/s", [rate], [alone], peer="alone", target=0.5)


def requests(context: Context) -> Iterator[Figure]:
    """All that the hosts send, heartbeats included."""
    with Site(context.kraken, agents=4) as site, ThreadPoolExecutor(4) as pool:
        site.start()
        for megabytes in (10, 1):
            site.upstream.rate = megabytes << 20
            tag = next(site.tags)
            site.upstream.image(tag, [os.urandom(size) for size in image.LAYERS])
            before = [agent.metric("kraken_agent_node_requests_total") for agent in site.agents]
            with cpu_limit(site.nodes, 4 * NODE_CORES):
                seconds = max(pool.map(partial(image.pull, port=AGENT_PORT, tag=tag, repository="upstream/app"), [agent.host for agent in site.agents]))
            counts = [agent.metric("kraken_agent_node_requests_total") - count for agent, count in zip(site.agents, before, strict=True)]
            yield Figure(f"requests per host, cold image at {megabytes} MB/s", "requests", counts, target=80, at_most=True, note=f"in {seconds:.0f} s")


def refusals(context: Context) -> Iterator[Figure]:
    for hosts, target in ((1, 3), (HOSTS, 10)):
        for status in (401, 503, 429):
            with Site(context.kraken, agents=hosts) as site, cpu_limit(site.start().nodes, NODE_CORES):
                site.upstream.refusals, before = {"/": status}, len(site.upstream.requests)
                assert offer(site.pulls(hosts, True), float("inf"), hosts)[1] == hosts
                time.sleep(3)
                count = len(site.upstream.requests) - before
                yield Figure(f"upstream requests for {hosts} under {status}", "requests", [count], target=target, at_most=True)
