"""The replicated log compared with etcd: three servers each, with the same keys, values and number of clients."""

import contextlib
import subprocess
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from bench.clients import TAG_PORT, Result, tag_path
from bench.clusters import REPOSITORIES, SHARDS, SPREAD_TAG, add_manifest, leader_of, settle
from bench.context import Context
from bench.figure import Figure
from bench.peers.etcd import Member, etcd_cluster, etcd_leader
from bench.sampling import column, interleave
from bench.usage import Server, cpu_seconds, pid_of, with_server_cpu
from tests.support.harness import Cluster, Node, require, require_program

KEYS = 8 * SHARDS
WARM_UP_SECONDS = 2
IDLE_SECONDS = 30
SHARED_CONNECTIONS = 6  # etcd is fastest when clients multiplex a few connections, which HTTP/1.1 cannot do


@dataclass(frozen=True)
class Systems:
    cluster: Cluster
    etcd: list[Member]
    digests: list[str]


@contextlib.contextmanager
def with_etcd(context: Context) -> Iterator[tuple[Cluster, list[Member]]]:
    with Cluster(context.kraken) as cluster, etcd_cluster({node.host: [] for node in cluster.nodes}) as etcd:
        settle(cluster.start())
        yield cluster, etcd


@contextlib.contextmanager
def systems(context: Context) -> Iterator[Systems]:
    with with_etcd(context) as (cluster, etcd):
        yield Systems(cluster, etcd, [add_manifest(cluster, REPOSITORIES, content) for content in (b"bench", b"bench again")])


def compare(context: Context, value: str | None, *, runs: int, only: tuple[Node, Member] | None = None, channels: int = 0, **load: Any) -> list[list[Result]]:
    """Put `value` on both systems, or read if it is None. `channels` is the number of connections to etcd; 0 means one per client."""
    both = context.shared(systems)
    nodes, members = ([only[0]], [only[1]]) if only else (both.cluster.nodes, both.etcd)
    load = {"keys": KEYS, "groups": SHARDS, "values": both.digests, "warm_up": WARM_UP_SECONDS, "seconds": context.seconds, **load}
    operation: dict[str, Any] = {"do": "put", "value": value} if value else {"do": "get"}
    ours = partial(context.clients.rate, nodes, TAG_PORT, tag_path(SPREAD_TAG, value), method=operation["do"].upper(), **load)
    theirs = partial(context.clients.run, "etcd_rate", to=[member.address for member in members], key=SPREAD_TAG, channels=channels, **operation, **load)
    sides = [partial(with_server_cpu, both.cluster.nodes, ours), partial(with_server_cpu, both.etcd, theirs)]
    return interleave(lambda side: side(), sides, runs)


def throughput(context: Context, name: str, value: str | None, target: float, **load: Any) -> Iterator[Figure]:
    results = compare(context, value, runs=context.runs, **load)
    yield Figure(name, "1/s", *column(results, "per_second"), peer="etcd", target=target)
    yield Figure(f"{name}_p99", "ms", *column(results, "p99_ms"), peer="etcd")
    yield Figure(f"{name}_servers_cpu", "us/put" if value else "us/get", *column(results, "server_us"), peer="etcd")


def puts(context: Context) -> Iterator[Figure]:
    digest = context.shared(systems).digests[0]
    yield from throughput(context, "tag_puts_500_etcd_on_6_connections", digest, target=1.4, clients=500, channels=SHARED_CONNECTIONS)
    yield from throughput(context, "tag_puts_500_clients", digest, target=3, clients=500)
    yield from throughput(context, "tag_puts_500_one_repository", digest, target=3, clients=500, groups=1)
    yield from throughput(context, "tag_puts_500_moving", "{v}", target=3, clients=500)


def gets(context: Context) -> Iterator[Figure]:
    """Reads are linearizable on both sides."""
    compare(context, context.shared(systems).digests[0], runs=1, clients=64, requests=KEYS)
    yield from throughput(context, "tag_gets_64_etcd_on_6_connections", None, target=2, clients=64, channels=SHARED_CONNECTIONS)
    yield from throughput(context, "tag_gets_64_clients", None, target=2, clients=64)


def one_client(context: Context) -> Iterator[Figure]:
    """Many short runs spread the host's stalls, which decide a p99, over both sides."""
    both, parts = context.shared(systems), 5
    timing: dict[str, Any] = {"runs": parts * context.runs, "warm_up": WARM_UP_SECONDS / parts, "seconds": context.seconds / parts}
    for suffix, leads in (("", True), ("_by_follower", False)):
        node = next(node for node in both.cluster.nodes if (node is leader_of(both.cluster, REPOSITORIES[0])) == leads)
        member = next(member for member in both.etcd if (member is etcd_leader(both.etcd)) == leads)
        results = compare(context, both.digests[0], only=(node, member), clients=1, groups=1, **timing)
        for percentile in ("p50", "p99"):
            yield Figure(f"tag_put_one_client{suffix}_{percentile}", "ms", *column(results, f"{percentile}_ms"), peer="etcd", target=0.8, at_most=True)


def traced_syncs(node: Node, seconds: float) -> int:
    """Count sync system calls independently of the node's own metric."""
    command = [require_program("strace"), "-f", "-qq", "-e", "trace=fsync,fdatasync,sync_file_range,syncfs,msync", "-e", "signal=none"]
    with subprocess.Popen([*command, "-p", str(pid_of(node))], stderr=subprocess.PIPE, text=True) as strace:
        time.sleep(seconds)
        attached = strace.poll() is None
        strace.terminate()
        output = strace.communicate()[1]
    require(attached, f"strace cannot attach: {output}")
    return sum("sync" in line for line in output.splitlines())


def idle(context: Context) -> Iterator[Figure]:
    with with_etcd(context) as (cluster, etcd):
        time.sleep(5)
        servers: Sequence[Server] = [*cluster.nodes, *etcd]
        syncs_before = {node: node.metric("kr_raft_log_syncs_total") for node in cluster.nodes}
        cpu_before = {server: cpu_seconds([server]) for server in servers}
        time.sleep(IDLE_SECONDS)
        percent = [(cpu_seconds([server]) - before) * 100 / IDLE_SECONDS for server, before in cpu_before.items()]
        syncs = [node.metric("kr_raft_log_syncs_total") - before for node, before in syncs_before.items()]
        yield Figure("idle_128_shards_cpu_of_a_node", "%", percent[:3], percent[3:], peer="etcd", target=0.65, at_most=True, summary=max)
        yield Figure("etcd_idle_cpu_of_a_member", "%", percent[3:])
        yield Figure("idle_128_shards_log_syncs", "", syncs, target=0, at_most=True, summary=max)
        traced = [traced_syncs(node, IDLE_SECONDS / 3) for node in cluster.nodes]
        yield Figure("idle_128_shards_traced_syncs", "", traced, target=0, at_most=True, summary=max)
