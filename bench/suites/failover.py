"""The time from a leader's failure to the next acknowledged write, compared with etcd."""

import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

from bench.clients import TAG_PORT, Result, addresses, escape, tag_path
from bench.clusters import PLAIN_HTTP, REPOSITORIES, SHARDS, add_manifest, leader_of, settle, shard_of, start_in
from bench.context import Context
from bench.figure import Figure
from bench.peers.etcd import Member, etcd_cluster, etcd_leader
from bench.sampling import interleave
from bench.suites.consensus import with_etcd
from bench.usage import pid_of
from tests.support.harness import Cluster, Node
from tests.support.harness.netns import Network


@dataclass(frozen=True)
class Fault:
    name: str
    command: Callable[[Node | Member], str]  # run by the probe, which then starts its clock
    undo: Callable[[Node | Member], object]
    median_target: float
    worst_target: float | None = None


def one_repository_per_shard() -> list[str]:
    found: dict[int, str] = {}
    number = 0
    while len(found) < SHARDS:
        found.setdefault(shard_of(f"bench/s{number}"), f"bench/s{number}")
        number += 1
    return [found[shard] for shard in sorted(found)]


def measure(context: Context, cluster: Cluster, etcd: list[Member], fault: Fault) -> Iterator[Figure]:
    one, every = REPOSITORIES[:1], one_repository_per_shard()
    digest = add_manifest(cluster, one + every)

    def probe(program: str, victim: Node | Member, names: list[str], **options: Any) -> Result:
        try:
            return context.clients.run(program, fault=fault.command(victim), names=names, keys=len(names), **options)
        finally:
            fault.undo(victim)

    def probe_kraken(repositories: list[str], period_ms: int) -> Result:
        settle(cluster)
        victim = leader_of(cluster, repositories[0])
        survivors = addresses([node for node in cluster.nodes if node is not victim], TAG_PORT)
        return probe("http_probe", victim, list(map(escape, repositories)), to=survivors, target=tag_path("{n}:probe", digest), period_ms=period_ms)

    def probe_etcd() -> Result:
        victim = etcd_leader(etcd)
        survivors = [member.address for member in etcd if member is not victim]
        return probe("etcd_probe", victim, one, to=survivors, key="{n}:probe", value=digest, period_ms=5)

    sides: list[Callable[[], Result]] = [partial(probe_kraken, one, 5), probe_etcd, partial(probe_kraken, every, 40)]
    one_shard, theirs, every_shard = interleave(lambda side: side()["all_ms"] / 1e3, sides, context.options.faults)
    for name, ours in ((fault.name, one_shard), (f"{fault.name}_every_shard", every_shard)):
        yield Figure(name, "s", ours, theirs, peer="etcd", target=fault.median_target, at_most=True)
        yield Figure(f"{name}_worst", "s", ours, theirs, peer="etcd", target=fault.worst_target, at_most=True, summary=max)


def leader_killed(context: Context) -> Iterator[Figure]:
    def restart(victim: Node | Member) -> None:
        victim.kill()
        victim.start()

    fault = Fault("leader_killed", lambda victim: f"kill -KILL {pid_of(victim)}", restart, median_target=0.35, worst_target=0.45)
    with with_etcd(context) as (cluster, etcd):
        yield from measure(context, cluster, etcd, fault)


def leader_paused(context: Context) -> Iterator[Figure]:
    fault = Fault("leader_paused", lambda victim: f"kill -STOP {pid_of(victim)}", lambda victim: victim.resume(), median_target=0.65)
    with with_etcd(context) as (cluster, etcd):
        yield from measure(context, cluster, etcd, fault)


def leader_cut_off(context: Context) -> Iterator[Figure]:
    with (
        Network(6) as network,
        Cluster(context.kraken, node_yaml=PLAIN_HTTP) as cluster,
        etcd_cluster({place.address: place.prefix for place in network.places[3:]}) as etcd,
    ):
        start_in(cluster, network.places[:3])
        links = {place.address: place.link for place in network.places}
        fault = Fault(
            "leader_cut_off",
            lambda victim: f"ip link set {links[victim.host]} down",
            lambda victim: subprocess.run(["ip", "link", "set", links[victim.host], "up"], check=True),
            median_target=0.9,
        )
        yield from measure(context, cluster, etcd, fault)
