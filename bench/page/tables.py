"""The page's tables, by the name in their markers. Each line names the benchmark that measures it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from bench.page.cells import Run
from bench.suites.fleet import FLEET_SIZES

Cells = Sequence[str]

# Figures that compare another figure's samples with a second baseline. The page shows one summary of those samples.
SAME_SAMPLES = {"push_512mb_beside_registry": "push_512mb"}


@dataclass(frozen=True)
class Line:
    benchmarks: Sequence[str]
    cells: Callable[[Run], Cells]


@dataclass(frozen=True)
class Table:
    header: Cells
    lines: Sequence[Line]


def beside_registry(hosts: int) -> Line:
    seconds, copies, busy = (f"fleet/beside_registry_{hosts}_{key}" for key in ("seconds", "copies", "busy"))
    return Line(["fleet/beside_registry"], lambda run: [str(hosts), run.own(seconds), run.baseline(seconds), run.own(copies), run.baseline(copies), run.own(busy)])


def fleets(cases: dict[str, str]) -> Table:
    def line(name: str, label: str) -> Line:
        return Line([name], lambda run: [label, run.own(f"{name}_seconds"), run.baseline(f"{name}_seconds"), run.own(f"{name}_busy"), f"`{name}`"])

    return Table(("Case", "Last host", "Lower bound", "CPU load", "Benchmark"), [line(*case) for case in cases.items()])


def comparisons(*lines: tuple[str, str, str, str]) -> Table:
    """Each line has a benchmark, its figure, a label and the baseline's name."""

    def line(benchmark: str, figure: str, label: str, baseline: str) -> Line:
        return Line([benchmark], lambda run: [label, run.own(SAME_SAMPLES.get(figure, figure)), run.baseline(figure), baseline, f"`{benchmark}`"])

    return Table(("Measurement", "Kraken", "Baseline", "The baseline is", "Benchmark"), [line(*one) for one in lines])


def results(*lines: tuple[str, str, str]) -> Table:
    def line(benchmark: str, figure: str, label: str) -> Line:
        return Line([benchmark], lambda run: [label, run.own(figure), f"`{benchmark}`"])

    return Table(("Measurement", "Result", "Benchmark"), [line(*one) for one in lines])


def cpu(figure: str, part: str, label: str) -> Line:
    return Line(["floor/plain", "floor/tls"], lambda run: [label, *(run.own(f"floor/{figure}{suffix}{part}") for suffix in ("", "_tls"))])


def overload(label: str, figure: str) -> Line:
    return Line(["overload/warm", "overload/cold"], lambda run: [label, *(run.own(figure.format(kind)) for kind in ("warm", "cold"))])


TABLES = {
    "beside_registry": Table(
        ("Hosts", "Kraken", "docker-registry", "Copies that nodes sent", "Copies that docker-registry sent", "CPU load with Kraken"),
        [beside_registry(hosts) for hosts in FLEET_SIZES],
    ),
    "fleets": fleets(
        {
            "fleet/16": "16 hosts at 30 Mbit/s",
            "fleet/cold_upstream": "The same, cold",
            "fleet/16_tls": "16 hosts at 15 Mbit/s, with TLS, permissions and encrypted pieces",
            "fleet/cold_tls": "The same, cold",
            "fleet/fast_tls": "4 hosts at 400 Mbit/s with that security; 456 MB",
            "fleet/secure": "8 hosts at 32 Mbit/s with that security, 20 ms apart",
            "fleet/zones_12": "12 hosts at 30 Mbit/s in three zones",
            "fleet/vanishing": "16 hosts at 30 Mbit/s, of which 4 vanish halfway",
            "fleet/oversized": "8 hosts at 60 Mbit/s; one 140 MB layer, and caches of 100 MB",
            "fleet/900kb": "100 hosts at 4 Mbit/s; one 900 KB layer",
            "models/cold": "16 hosts at 30 Mbit/s; a cold model of 120 MB",
        }
    ),
    "traffic": results(
        ("fleet/16", "fleet/16_requests", "Requests to nodes, with 16 hosts"),
        ("fleet/cold_upstream", "fleet/cold_upstream_from_store", "Sent by the upstream for 16 hosts"),
        ("models/cold", "models/cold_from_hub", "Sent by the model hub for 16 hosts"),
        ("fleet/zones_12", "fleet/zones_12_across_zones", "Sent between three zones for 12 hosts"),
    ),
    "starts": comparisons(
        ("start/preheat", "start/plain", "Through the agent", "A direct pull from docker-registry"),
        ("start/preheat", "start/preheated", "After `preheat start`", "No preheating"),
        ("start/preheat", "start/unpacked", "After `preheat start --unpack`", "No preheating"),
    ),
    "slower": comparisons(
        ("push", "push_512mb_beside_registry", "A push of 512 MB, synced to two disks", "docker-registry: one copy, not synced"),
        ("push", "push_512mb", "The same push", "`dd` writing and syncing two copies"),
        ("fleet/round_trips", "fleet/round_trips", "Round trips of one host's first pull", "docker-registry"),
        ("backends/pull", "backends/pull", "One host pulls a cold 512 MB layer", "A direct download from the upstream"),
        ("pull_cached", "pull_cached_512mb", "A pull from the agent's cache", "nginx serving the same file"),
    ),
    "waits": comparisons(
        ("paths/cold", "paths/cold_image", "Six hosts at 40 Mbit/s pull a cold image", "A warm image"),
        ("paths/cold", "paths/cold_first_layer", "Until they have its first layer", "A warm image"),
        ("paths/preheat", "paths/preheat", "A preheat of seven small images on three agents", "One agent's pulls, plus 0.5 s"),
        ("paths/sick_node", "paths/push_frozen_node", "A push while a node is frozen", "Healthy nodes"),
        ("paths/sick_node", "paths/push_slow_disk", "A push while a node's syncs take 100 ms instead of 15", "Healthy nodes"),
        ("paths/replace", "paths/replace", "A replaced node of a small cluster becomes ready", "The cluster's first start"),
    ),
    "steps": results(
        ("paths/push_syncs", "paths/push_syncs", "Syncs that a push of one layer waits for"),
        ("paths/commands", "paths/push_index", "`kraken push` of seven platforms"),
        ("paths/commands", "paths/pull_index", "`kraken pull` of that image"),
        ("paths/commands", "paths/push_100_files", "`kraken push` of a directory, for each 100 files"),
        ("paths/replicate", "paths/replicate_many_layers", "Replication of an image of 40 layers"),
        ("paths/replicate", "paths/replicate_many_images", "Replication of 18 images"),
        ("paths/hub_files", "paths/hub_cold_syncs", "Syncs on all nodes for a model's small files, cold"),
        ("paths/hub_files", "paths/hub_warm_requests", "Requests to nodes for those files, warm"),
        ("paths/retention", "paths/retention_syncs", "Syncs on all nodes while retention deletes tags"),
    ),
    "cpu": Table(
        ("Work", "Plaintext", "TLS and encrypted pieces"),
        [
            cpu("layer", "_agents", "An agent pulls a 240 MiB layer, and uploads to its peers"),
            cpu("image", "_agents", "An agent pulls the image of 15 layers"),
            cpu("layer", "_nodes", "A node sends that layer"),
            cpu("image", "_nodes", "A node sends that image"),
            cpu("push", "", "Three nodes together store a push"),
            cpu("cold", "_nodes", "Three nodes together fetch that layer, store it and send it"),
        ],
    ),
    "memory": results(
        ("memory", "agent_resident_idle", "Memory of an idle agent"),
        ("memory", "agent_resident_after_load", "A minute after pulling 512 MB"),
        ("memory", "node_resident_idle", "Memory of an idle node"),
        ("collection/pushes", "collection/memory_under_pushes", "Growth of a node's memory during a mass deletion and pushes"),
        ("scale/agents", "scale/node_memory", "A node's peak with 15,000 emulated agents"),
        ("scale/agents", "scale/idle_requests", "Requests of those agents while idle"),
        ("scale/agents", "scale/failures", "Failures while all of them pull within a minute"),
    ),
    "aged": comparisons(
        ("aged/costs", "aged/push_cpu", "A push, with a million images", "100,000 images"),
        ("aged/costs", "aged/cold_pull_cpu", "A cold pull", "100,000 images"),
        ("aged/costs", "aged/start_read", "Read from disk at startup", "100,000 images"),
        ("aged/costs", "aged/tables", "Metadata on disk", "100,000 images"),
        ("aged/costs", "aged/memory", "Memory, without a limit", "100,000 images"),
    ),
    "overload": Table(
        ("Pulls offered", "Warm pulls completed", "Cold pulls completed"),
        [
            *(overload(f"{factor} × the capacity", f"{{}} pulls offered at {factor} x capacity") for factor in (1, 3, 10)),
            overload("Failed, in all three", "{} pulls that failed"),
            overload("Leader changes meanwhile", "leader changes during {} pulls"),
        ],
    ),
    "neighbours": comparisons(
        ("overload/flood", "small pull beside a flood of pulls", "A small pull while another team floods the nodes with pulls", "No flood"),
        ("overload/flood", "small pull beside a flood of pushes", "The same with a flood of pushes", "No flood"),
        ("collection/pushes", "collection/push_p90_ms", "90th percentile of pushes during a mass deletion", "No deletion"),
        ("collection/pushes", "collection/space_back_under_pushes", "That deletion", "No pushes"),
    ),
    "consensus": comparisons(
        ("consensus/leader_killed", "leader_killed", "Writes pause when the leader is killed", "etcd"),
        ("consensus/leader_killed", "leader_killed_every_shard", "The same, until every shard accepts writes", "etcd"),
        ("consensus/leader_paused", "leader_paused", "When it is paused", "etcd"),
        ("consensus/leader_paused", "leader_paused_every_shard", "The same, until every shard accepts writes", "etcd"),
        ("consensus/leader_cut_off", "leader_cut_off", "When it is cut off", "etcd"),
        ("consensus/puts", "tag_puts_500_etcd_on_6_connections", "Tag writes by 500 clients", "etcd on six shared connections"),
        ("consensus/gets", "tag_gets_64_etcd_on_6_connections", "Linearizable reads by 64 clients", "etcd on six shared connections"),
    ),
}

BENCHMARKS = list(dict.fromkeys(name for table in TABLES.values() for line in table.lines for name in line.benchmarks))
