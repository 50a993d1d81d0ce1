"""Models and directories, with the real Hugging Face client and the CLI."""

import hashlib
import json
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.clusters import PLAIN_HTTP, settle, start_in
from bench.context import Context
from bench.figure import Figure
from bench.fleet.links import Links, inside
from bench.fleet.threads import seconds_by_thread
from bench.host.memory import available_bytes, touched_memory
from bench.suites.fleet import NODES, TCP_PAYLOAD, Deployed, idle_and_all_ticks
from tests.support.harness import Cluster, random_bytes, require, wait_for
from tests.support.harness.disks import files_of, small_disk
from tests.support.harness.hub import CLIENTS, Hub, install_client, start_client

GB = 10**9


def cold(context: Context) -> Iterator[Figure]:
    """Sixteen hosts download four shards that only the hub has. The clock starts once Python has loaded the clients."""
    hosts, shard_bytes, mbit = 16, 30_000_000, context.options.mbit or 30
    seconds, bounds, copies, busy = [], [], [], []
    install_client(CLIENTS[0])
    with Links(NODES, hosts) as links, Deployed(context.kraken, agents=hosts, agent_yaml=PLAIN_HTTP) as cluster:
        with inside(links.connect().store.name):
            hub = Hub(links.store.address)
        cluster.cleanup.callback(hub.close)
        cluster.node_yaml = f"{PLAIN_HTTP}backends: {json.dumps([hub.backend()])}\n"
        start_in(cluster, links.nodes + links.hosts)
        links.limit(mbit, 0)
        for run in range(context.fleet_runs):
            sizes = {"config.json": 1000, "tokenizer.json": 500_000} | {f"model-{i}.safetensors": shard_bytes for i in range(4)}
            files = {name: random_bytes(size, context.next_seed("hub")) for name, size in sizes.items()}
            commit, size, clients = hub.publish(f"bench/m{run}", files), sum(sizes.values()), []
            hub.sent.clear()
            code = f"import time; get = hf.snapshot_download; hf.get_session(); print(flush=True); input(); get('bench/m{run}'); print(time.monotonic())"
            with tempfile.TemporaryDirectory() as homes:
                for place in links.hosts:
                    with inside(place.name):
                        clients.append(start_client(code, "http://127.0.0.1:16000/hf", Path(homes, place.name)))
                    cluster.cleanup.callback(clients[-1].kill)
                assert all(client.stdout and client.stdout.readline() == "\n" for client in clients)
                with touched_memory(2 * size * hosts), ThreadPoolExecutor(hosts) as pool:
                    start, ticks_before = time.monotonic(), idle_and_all_ticks()
                    outputs = list(pool.map(lambda client: client.communicate("\n", timeout=600)[0], clients))
                    idle, ticks = (now - then for now, then in zip(idle_and_all_ticks(), ticks_before, strict=True))
                assert all(client.returncode == 0 for client in clients), outputs
                assert sum(path.read_bytes() == files[path.name] for path in Path(homes).glob(f"*/hub/*/snapshots/{commit}/*")) == hosts * len(files)
            seconds.append(max(float(output.split()[-1]) for output in outputs) - start)
            bounds.append(size * 8 / (mbit * 1e6 * TCP_PAYLOAD))
            copies.append(hub.sent.total() / size)
            busy.append(100 * (1 - idle / ticks))
    yield Figure("models/cold_seconds", "s", seconds, bounds, peer="lower bound")
    yield Figure("models/cold_last", "x lower bound", [last / bound for last, bound in zip(seconds, bounds, strict=True)], target=1.25, at_most=True)
    yield Figure("models/cold_from_hub", "copies", copies, target=1.05, at_most=True)
    yield Figure("models/cold_busy", "% of the CPU", busy, target=80, at_most=True)


def run_cli(cluster: Cluster, *arguments: str) -> int:
    """Returns the command's peak memory. getrusage would include that of this process, from before the exec."""
    peak = 0
    with tempfile.TemporaryFile() as output, subprocess.Popen([cluster.kraken, *arguments], env={}, stdout=output, stderr=output) as process:
        while process.poll() is None:
            _, found, rest = Path(f"/proc/{process.pid}/status").read_text(encoding="ascii").partition("VmHWM:")
            peak = int(rest.split()[0]) * 1024 if found else peak
            time.sleep(0.02)
        output.seek(0)
        assert process.returncode == 0, output.read()[-2000:]
    return peak


def pull_cost(cluster: Cluster, servers: Sequence[str], image: str) -> tuple[float, float]:
    """The nodes' requests per host, and their CPU seconds."""

    def used() -> tuple[float, float]:
        requests = sum(node.metric("kr_http_requests_total") - node.metric("kr_http_requests_total", server="admin") for node in cluster.nodes)
        return requests / len(servers), sum(seconds_by_thread(cluster.nodes).values())

    with tempfile.TemporaryDirectory() as out, ThreadPoolExecutor(len(servers)) as pool:
        before = used()
        list(pool.map(lambda i: run_cli(cluster, "pull", f"{servers[i]}/{image}", "--to", f"{out}/{i}"), range(len(servers))))
        after = used()
    return after[0] - before[0], after[1] - before[1]


def small_files(context: Context) -> Iterator[Figure]:
    """Eight hosts pull 2,000 files of 1 to 65 KB through their agents, and then from the nodes, whose caches are warm by then."""
    hosts, count, ours, direct = 8, 2000, [], []
    with Deployed(context.kraken, agents=hosts) as cluster, tempfile.TemporaryDirectory() as source:
        settle(cluster.start())
        for run in range(context.runs):
            for i in range(count):
                Path(source, f"{i}.txt").write_bytes(random_bytes(1000 + 32 * i, context.next_seed("files")))
            run_cli(cluster, "push", source, f"{cluster.nodes[0].host}/bench/files:v{run}")
            wait_for(lambda: len({len(files_of(node)) for node in cluster.nodes}) == 1, 120, "every node has the files")
            ours.append(pull_cost(cluster, [agent.host for agent in cluster.agents], f"bench/files:v{run}"))
            direct.append(pull_cost(cluster, [f"{cluster.nodes[i % NODES].host}:15000" for i in range(hosts)], f"bench/files:v{run}"))
    yield Figure("models/small_files_requests", "per host", [requests for requests, _ in ours], target=100, at_most=True)
    yield Figure("models/small_files_node_cpu", "s", [cpu for _, cpu in ours], [cpu for _, cpu in direct], peer="direct pulls", target=1, at_most=True)


def transfer_file(context: Context, size: int) -> dict[str, float]:
    """The source is sparse and the destination a tmpfs, so the disk holds only the node's copy and the agent's."""
    with Deployed(context.kraken, nodes=1, agents=1, agent_yaml=f"  size: {20 * GB}B\n") as cluster, tempfile.TemporaryDirectory() as source:
        (node,), (agent,), out = cluster.start().nodes, cluster.agents, f"{cluster.folder}/out"
        with open(f"{source}/model.gguf", "wb") as file:
            for offset in range(0, size, 10**6):
                os.pwrite(file.fileno(), hashlib.sha256(b"%d" % offset).digest(), offset)
            file.truncate(size)
        with touched_memory(2 * size):
            start = time.monotonic()
            figures = {"push_memory": run_cli(cluster, "push", source, f"{node.host}/bench/large") / 1e6, "push_time": time.monotonic() - start}
        os.remove(f"{source}/model.gguf")
        with small_disk(out, str(size + GB)), touched_memory(2 * size):
            start = time.monotonic()
            figures |= {"pull_memory": run_cli(cluster, "pull", f"{agent.host}/bench/large", "--to", out) / 1e6, "pull_time": time.monotonic() - start}
        return figures | {"agent_memory": agent.resident_bytes(peak=True) / 1e6}


def large_file(context: Context) -> Iterator[Figure]:
    """One file of 10 GB against one of 1 GB, each through new processes."""
    require(shutil.disk_usage(tempfile.gettempdir()).free > 24 * GB and available_bytes() > 14 * GB, "needs 24 GB of free disk space and 14 GB of memory")
    runs = [[transfer_file(context, size) for size in (GB, 10 * GB)] for _ in range(context.runs)]
    for key in runs[0][0]:
        unit, target = ("s", 11) if key.endswith("time") else ("MB", 1.2)
        yield Figure(f"models/large_file_{key}", unit, [large[key] for _, large in runs], [small[key] for small, _ in runs], peer="1 GB", target=target, at_most=True)
