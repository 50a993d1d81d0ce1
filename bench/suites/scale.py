"""Large fleets and large hosts."""

import dataclasses
import json
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor

from bench.clients import ADMIN_PORT, BLOB_BYTES, TRACKER_PORT, escape
from bench.clusters import settle
from bench.context import Context
from bench.figure import Figure
from bench.fleet import emulated, image
from bench.usage import thread_cpu_seconds
from tests.support.harness import Cluster, infohash_of, request

PROCESSES = 3  # each has its own limit on open files
# Seconds from the start. Pulls begin during PULL, and have until the restart to end.
IDLE, PULL, RESTART, RECOVERY = range(30, 60), range(60, 120), range(130, 140), range(140, 175)


def make_plan(cluster: Cluster) -> emulated.Plan:
    node = cluster.nodes[0]
    sizes = dict(zip(image.push(node, "v1", image.LAYERS), image.LAYERS, strict=True))

    def seed(digest: str) -> emulated.Seed:
        metainfo = request("GET", node.host, TRACKER_PORT, f"/namespace/{escape(image.REPOSITORY)}/blobs/{digest}/metainfo").json()
        return {"digest": digest, "info_hash": infohash_of(metainfo)}

    swarm = [seed(digest) for digest, size in sizes.items() if size > 64 << 10]
    direct = [digest for digest, size in sizes.items() if 16 << 10 < size <= 64 << 10]
    return emulated.Plan([node.host for node in cluster.nodes], time.monotonic(), PULL, RECOVERY.stop, list(sizes), swarm, direct)


def agents(context: Context) -> Iterator[Figure]:
    """15,000 emulated agents idle, pull an image within a minute, and see all three nodes restart."""
    with Cluster(context.kraken) as cluster, ProcessPoolExecutor(PROCESSES) as pool:
        settle(cluster.start())
        plan = make_plan(cluster)
        players = [pool.submit(emulated.play, range(first, context.options.agents, PROCESSES), plan) for first in range(PROCESSES)]

        def wait_until(second: int) -> None:
            time.sleep(max(plan.start + second - time.monotonic(), 0))

        def proposals_at(second: int) -> float:
            wait_until(second)
            return sum(node.metric("kr_raft_proposals_total") for node in cluster.nodes)

        idle_proposals = -proposals_at(IDLE.start) + proposals_at(IDLE.stop - 1)
        wait_until(RESTART.start)
        peaks = [node.resident_bytes(peak=True) for node in cluster.nodes]
        for node in cluster.nodes:
            node.kill()
        wait_until(RESTART.stop)
        cluster.start()
        recovered = range(int(time.monotonic() - plan.start) + 2, RECOVERY.stop)
        tally: emulated.Tally = sum((player.result() for player in players), Counter())
        peaks += [node.resident_bytes(peak=True) for node in cluster.nodes]

    def per_second(kind: str, *phases: range) -> list[int]:
        return [tally[kind, second] for phase in phases for second in phase]

    healthy = (range(RESTART.start), recovered)
    yield Figure("scale/pulls", "completed", [sum(per_second("pulls", healthy[0]))], target=context.options.agents)
    yield Figure("scale/failures", "requests", [sum(per_second("failures", *healthy))], target=0, at_most=True)
    yield Figure("scale/failovers", "requests", [sum(per_second("failovers", *healthy))])
    yield Figure("scale/idle_requests", "1/s", per_second("requests", IDLE), target=1000, at_most=True)
    yield Figure("scale/idle_raft_proposals", "in all", [idle_proposals], target=0, at_most=True)
    yield Figure("scale/pull_requests", "1/s", per_second("requests", PULL))
    yield Figure("scale/recovery_requests", "1/s", per_second("requests", RECOVERY), summary=max)
    yield Figure("scale/recovery_announces", "1/s", per_second("announces", RECOVERY), target=1000, at_most=True, summary=max)
    yield Figure("scale/node_memory", "MB", [peak / 1e6 for peak in peaks], target=1000, at_most=True, summary=max)


def pull_record(context: Context) -> Iterator[Figure]:
    """What recording a pull costs the nodes, while 15,000 emulated agents pull one image within a minute."""
    count = context.options.agents

    def measure(binary: str) -> dict[str, float]:
        with Cluster(binary) as cluster, ProcessPoolExecutor(PROCESSES) as pool:
            settle(cluster.start())
            plan = dataclasses.replace(make_plan(cluster), pull=range(5, 65), end=80)
            names = ["kr_http_requests_total", "kr_raft_proposals_total"] + ["kraken_recorded_pull_entries_total"] * (binary == context.kraken)
            before = {name: sum(node.metric(name) for node in cluster.nodes) for name in names}
            players = [pool.submit(emulated.play, range(first, count, PROCESSES), plan) for first in range(PROCESSES)]
            pulls = sum(number for player in players for (kind, _), number in player.result().items() if kind == "pulls")
            figures = {name: (sum(node.metric(name) for node in cluster.nodes) - before[name]) / pulls for name in names}
            if binary == context.kraken:
                found = request("GET", cluster.nodes[0].host, ADMIN_PORT, f"/where?digest={image.REPOSITORY}:v1", timeout=90).json()
                figures["hosts"] = sum(bool(pull["host"]) for pull in found["pulls"])
            return figures

    ours, released = (measure(binary) for binary in context.binaries())
    requests, proposals = (([ours[name]], [released[name]]) for name in ("kr_http_requests_total", "kr_raft_proposals_total"))
    yield Figure("scale/requests_per_pull", "1", *requests, peer="released", target=1.1, at_most=True)
    # Most entries are batches of announces, whose number varies with the machine's load. So the target is within one run.
    yield Figure("scale/log_entries_per_pull", "1", *proposals, peer="released")
    entries = ours["kraken_recorded_pull_entries_total"]
    yield Figure("scale/record_entries", "% of the others", [100 * entries / (ours["kr_raft_proposals_total"] - entries)], target=10, at_most=True)
    yield Figure("scale/recorded_hosts", "hosts", [ours["hosts"]], target=count)


def inventory(context: Context) -> Iterator[Figure]:
    """`kraken agents` with 15,000 agents, and what the nodes store about them."""
    count = context.options.agents
    traffic = {kind: {"ok": 0, "failed": 0} for kind in ("pulls", "pushes", "peers")}
    health = {"uptime_s": 1, "traffic": traffic, "policy": "0" * 16, "version": "0.8.0", "zone": "eu-west-1a", "peer_port": 16001, "cache_bytes": 1 << 36}
    with Cluster(context.kraken) as cluster:
        settle(cluster.start())

        def report_all() -> None:
            for number in range(count):
                agent = {"name": f"agent{number}", "address": f"127.2.{number // 250}.{number % 250 + 1}", "port": 16002, "health": health}
                node = cluster.nodes[number % len(cluster.nodes)]
                assert request("POST", node.host, TRACKER_PORT, "/agents", json.dumps(agent), keep_alive=True).status == 200

        def seconds(*options: str) -> float:
            start = time.monotonic()
            done = cluster.run("agents", *options)
            assert done.returncode == 0 and f"0.8.0 ({count})" in done.stdout, done
            return time.monotonic() - start

        report_all()
        yield Figure("scale/agents_page", "s", [seconds("--limit", "50") for _ in range(context.runs)])
        yield Figure("scale/agents_all", "s", [seconds() for _ in range(context.runs)])
        for node in cluster.nodes:
            node.stop()
        stored = sum(node.bytes_in("**/agents.json") for node in cluster.nodes)
    yield Figure("scale/stored_per_agent", "bytes", [stored / count], target=500, at_most=True)


def threads(context: Context) -> Iterator[Figure]:
    """CPU time per thread while an agent takes one blob from a node and three seeders."""
    with Cluster(context.kraken, nodes=1, agents=4, agent_yaml="threads: {loops: 4}\n") as cluster:
        digest = context.clients.push(cluster.start().nodes[0], 2 * BLOB_BYTES)["digest"]
        context.clients.pull(cluster.agents[1:], digest)
        context.clients.pull(cluster.agents[:1], digest)
        for name, seconds in sorted(thread_cpu_seconds(cluster.agents[0]).items()):
            if name.startswith(("loop/", "files/")):
                yield Figure(f"scale/threads_{name}", "CPU s", [seconds])
