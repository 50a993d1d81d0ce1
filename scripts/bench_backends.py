"""The figures of scripts/bench backends: what a backend costs, and what comes through the cluster from one.

What is pushed goes to `kraken testfs`, which takes files as fast as this machine does. Upstream registries, and an S3 server that has 100,000
tags, are played by this process.
"""

import bisect
import http.client
import http.server
import os
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

sys.path.insert(0, str(Path(__file__).parent.parent / "tests" / "cluster"))
from bench_consensus import cpu_seconds, escaped
from bench_figure import Figure
from kraken_cluster import Cluster, LockedSubnet, Node, digest_of, random_bytes, request, wait_for
from test_backends import PORT, Site
from upstream import Upstream

BLOB_BYTES = 512 << 20
PUSHED_BYTES = 128 << 20  # small enough that dozens find room
WAITING = 100_000
LISTED = 100_000
LIST_PREFIX = "docker/registry/v2/repositories/bench/listed/_manifests/tags/"
AGENTS = 50
SMALL_IMAGES, SMALL_LAYERS, SMALL_BYTES = 100, 20, 10_000


class Backends:
    """`bench` is scripts/bench.py's Bench: its programs, runs and seconds."""

    def __init__(self, bench) -> None:
        self.bench = bench

    def close(self, failed: bool) -> None:
        del failed


def first_byte(host: str, port: int, target: str) -> float:
    connection = http.client.HTTPConnection(host, port, timeout=60)
    began = time.monotonic()
    connection.request("GET", target)
    response = connection.getresponse()
    assert response.status == 200, response.status
    response.read(1)
    seconds = time.monotonic() - began
    connection.close()
    return seconds


def pull(backends: Backends) -> Iterator[Figure]:
    """A blob that only an upstream has, through an agent, and straight from there. It sends as a line of a gigabit does: one machine has to
    do here what five hosts do elsewhere, as three nodes and the agent each check and keep the blob."""
    cluster = Cluster(backends.bench.kraken, agents=1)
    host = f"{cluster.subnet.prefix}.200"
    upstream = Upstream(host, PORT)
    upstream.rate = 120_000_000
    cluster.node_yaml = f"backends: [{{namespace: .*, backend: {{registry_blob: {{address: 'http://{host}:{PORT}'}}}}}}]\n"
    for process in cluster.nodes:
        cluster.write_config(process)
    ours: list[float] = []
    theirs: list[float] = []
    first: list[float] = []
    with cluster:
        cluster.start()
        agent = cluster.agents[0]
        for run in range(backends.bench.runs):
            target = f"/v2/library/app/blobs/{upstream.put(os.urandom(BLOB_BYTES))}"
            for values, server in ((theirs, f"{host}:{PORT}"), (ours, f"{agent.host}:16000")):
                values.append(BLOB_BYTES / 1e6 / backends.bench.program("blob_pull", "--from", server, "--target", target)["seconds"])
            first.append(1000 * first_byte(agent.host, 16000, f"/v2/library/app/blobs/{upstream.put(random_bytes(2_000_000, run))}"))
            upstream.blobs.clear()
    upstream.close()
    yield Figure("backends/pull", "MB/s", ours, bar=0.7, peer="straight from it", peer_values=theirs)
    yield Figure("backends/pull_first_byte", "ms", first, bar=100, at_most=True)


def once(backends: Backends) -> Iterator[Figure]:
    """How often the backend sends a blob that many agents ask for at once."""
    size = 20_000_000
    cluster = Cluster(backends.bench.kraken, agents=AGENTS)
    host = f"{cluster.subnet.prefix}.200"
    upstream = Upstream(host, PORT)
    cluster.node_yaml = f"backends: [{{namespace: .*, backend: {{registry_blob: {{address: 'http://{host}:{PORT}'}}}}}}]\n"
    for process in cluster.nodes:
        cluster.write_config(process)
    with cluster:
        cluster.start()
        content = random_bytes(size, 1)
        upstream.image("v1", [content])
        hosts = ",".join(f"{agent.host}:16000" for agent in cluster.agents)
        took = backends.bench.program("blob_pull", "--from", hosts, "--target", f"/v2/library/app/blobs/{digest_of(content)}")["seconds"]
    upstream.close()
    yield Figure("backends/once", "x", [upstream.bytes_sent / size], bar=1.001, at_most=True, note=f"{AGENTS} agents, {took:.1f} s")


def tag_layer(node: Node, tag: str, digest: str, size: int, repository: str = "bench/push") -> None:
    """An image of this one layer, which the cluster has."""
    node.push_manifest(repository, tag, (node.push_blob(repository, b"{}"), 2), [(digest, size)])


def push_cpu(backends: Backends) -> Iterator[Figure]:
    """Servers' CPU of a push that is written back, without what writing back costs by itself, and of one that is not. All three in turns on
    one cluster, and of each the least: whatever else runs only adds."""
    plain, alone, both = [], [], []
    with Site(backends.bench.kraken) as site:
        kept = site.cluster.node_yaml.removeprefix("backends:\n")
        site.cluster.node_yaml = f"backends:\n  - {{namespace: ^plain/, backend: {{__noop__: {{}}}}}}\n{kept}"
        for process in site.cluster.nodes:
            site.cluster.write_config(process)
        site.cluster.start()

        def cpu(work: Callable[[], None]) -> float:
            before = cpu_seconds([node.process for node in site.cluster.nodes])
            work()
            return cpu_seconds([node.process for node in site.cluster.nodes]) - before

        def push(repository: str, seed: int) -> None:
            node = site.cluster.nodes[seed % 3]
            to = f"{node.host}:15000"
            pushed = backends.bench.program("blob_push", "--to", to, "--repository", repository, "--bytes", str(PUSHED_BYTES), "--seed", str(seed))
            tag_layer(node, f"v{seed}", pushed["digest"], PUSHED_BYTES, repository)

        def write_back(seed: int) -> None:
            wait_for(lambda: site.store.tag("bench/push", f"v{seed}"), 120, "it is written back")

        def push_and_write_back(seed: int) -> None:
            push("bench/push", seed)
            write_back(seed)

        for run in range(3 * backends.bench.runs):
            plain.append(cpu(partial(push, "plain/push", 3 * run)))
            push("bench/push", 3 * run + 1)
            site.store.start()
            alone.append(cpu(partial(write_back, 3 * run + 1)))
            both.append(cpu(partial(push_and_write_back, 3 * run + 2)))
            site.store.stop()
    beside = [value - min(alone) for value in both]
    yield Figure("backends/push_cpu", "s", beside, bar=1.15, peer="without a backend", peer_values=plain, at_most=True, judge=min)


def resident_mb(cluster: Cluster) -> float:
    return max(node.resident_bytes() for node in cluster.nodes) / 1e6


def tasks(backends: Backends) -> Iterator[Figure]:
    """Tag puts while many tasks wait for a backend that is away, and to a cluster without one, in turns."""
    costs: dict[str, list[float]] = {}
    memory: dict[str, float] = {}
    loads = []
    with Site(backends.bench.kraken, entries=["{__noop__: {}}"]) as without, Site(backends.bench.kraken) as waiting:
        for name, site in (("without a backend", without), ("waiting", waiting)):
            site.cluster.start()
            digest = site.cluster.nodes[0].push_taggable("bench/waiting", b"one layer")
            target = "/tags/" + escaped("bench/waiting:t") + "{i}" + f"/digest/{digest}"
            to = ",".join(f"{node.host}:15004" for node in site.cluster.nodes)
            words = ["--to", to, "--clients", "64", "--method", "PUT", "--target", target]
            backends.bench.program("http_rate", *words, "--keys", str(WAITING), "--requests", str(WAITING))
            memory[name] = resident_mb(site.cluster)
            loads.append((name, [node.process for node in site.cluster.nodes], words))
        for _ in range(backends.bench.runs):
            for name, nodes, words in loads:
                before = cpu_seconds(nodes)
                rate = backends.bench.program("http_rate", *words, "--keys", "1000", "--seconds", str(backends.bench.seconds))
                costs.setdefault(name, []).append(1e6 * (cpu_seconds(nodes) - before) / rate["per_second"] / backends.bench.seconds)
    yield Figure("backends/tasks_cpu", "us", costs["waiting"], bar=1.05, peer="without a backend", peer_values=costs["without a backend"], at_most=True)
    yield Figure("backends/tasks_memory", "MB", [memory["waiting"] - memory["without a backend"]], bar=30, at_most=True)


class ListingS3(http.server.BaseHTTPRequestHandler):
    """ListObjectsV2 over sorted keys, as S3 answers it."""

    protocol_version = "HTTP/1.1"
    keys = sorted(f"{LIST_PREFIX}build-{number}/current/link" for number in range(LISTED))

    def log_message(self, *args: object) -> None:
        del args

    def do_GET(self) -> None:
        asked = {key: values[0] for key, values in parse_qs(urlsplit(self.path).query).items()}
        prefix, limit = asked.get("prefix", ""), int(asked.get("max-keys", "1000"))
        at = bisect.bisect_right(self.keys, asked.get("continuation-token", asked.get("start-after", prefix)))
        found: list[str] = []
        last = ""
        while at < len(self.keys) and self.keys[at].startswith(prefix) and len(found) < limit:
            folder = prefix + self.keys[at][len(prefix) :].split("/")[0] + "/"
            found.append(folder)
            last = folder + "\x7f"
            at = bisect.bisect_right(self.keys, last)
        more = at < len(self.keys) and self.keys[at].startswith(prefix)
        names = "".join(f"<CommonPrefixes><Prefix>{name}</Prefix></CommonPrefixes>" for name in found)
        token = f"<NextContinuationToken>{last}</NextContinuationToken>" if more else ""
        body = f"<ListBucketResult><IsTruncated>{str(more).lower()}</IsTruncated>{token}{names}</ListBucketResult>".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def tags(backends: Backends) -> Iterator[Figure]:
    """The first page of a repository's tags, of which only the backend has 100,000."""
    subnet = LockedSubnet()
    server = http.server.ThreadingHTTPServer((f"{subnet.prefix}.1", 9000), ListingS3)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    settings = f"{{s3: {{bucket: b, region: r, endpoint: '{subnet.prefix}.1:9000', disable_ssl: true, aws_access_key_id: k, aws_secret_access_key: s}}}}"
    seconds = []
    with Site(backends.bench.kraken, entries=[settings]) as site:
        site.cluster.start()
        for run in range(backends.bench.runs):
            began = time.monotonic()
            answer = site.cluster.nodes[run % 3].registry("GET", "/v2/bench/listed/tags/list?n=100")
            seconds.append(time.monotonic() - began)
            assert len(answer.json()["tags"]) == 100, answer
    server.shutdown()
    subnet.close()
    yield Figure("backends/tags", "s", seconds, bar=0.3, at_most=True)


def written_back(site: Site) -> float:
    return sum(node.metric("kraken_blobs_written_back_bytes_total") for node in site.cluster.nodes)


def write_back(backends: Backends) -> Iterator[Figure]:
    """A blob of 1 GB from the cluster to an S3 server, and by s3cmd to the same one."""
    if shutil.which("s3cmd") is None:
        yield Figure("backends/write_back", "MB/s", [], note="s3cmd is not installed")
        return
    script = Path(__file__).parent.parent / "tests/unit/storage/backend/s3_server.py"
    size = 1 << 30
    ours, theirs = [], []
    with Site(backends.bench.kraken, entries=["{__noop__: {}}"]) as site:
        folder = Path(site.cluster.folder)
        ready = folder / "s3"
        with subprocess.Popen([sys.executable, str(script), str(ready)], stdin=subprocess.PIPE) as server:
            endpoint = on_s3(site, ready)
            _, bucket, key, secret = ready.read_text().splitlines()
            file = folder / "1gb"
            for run in range(min(backends.bench.runs, 2)):
                pushed = backends.bench.program(
                    "blob_push", "--to", f"{site.cluster.nodes[0].host}:15000", "--repository", "bench/push", "--bytes", str(size), "--seed", str(run + 1)
                )
                file.write_bytes(os.urandom(size))
                options = [f"--host={endpoint}", f"--host-bucket={endpoint}", "--no-ssl", f"--access_key={key}", f"--secret_key={secret}", "--region=eu-central-1"]
                began = time.monotonic()
                subprocess.run(["s3cmd", *options, "put", "--multipart-chunk-size-mb=64", str(file), f"s3://{bucket}/by-s3cmd"], check=True, capture_output=True)
                theirs.append(size / 1e6 / (time.monotonic() - began))
                began = time.monotonic()
                tag_layer(site.cluster.nodes[0], f"v{run}", pushed["digest"], size)
                wait_for(lambda run=run: written_back(site) >= (run + 1) * size, 300, "it is written back")
                ours.append(size / 1e6 / (time.monotonic() - began))
            server.communicate()  # it ends with its standard input
    yield Figure("backends/write_back", "MB/s", ours, bar=0.9, peer="s3cmd", peer_values=theirs)


def on_s3(site: Site, ready: Path) -> str:
    """The nodes write to the S3 server that wrote this file, and are started; where it is."""
    wait_for(ready.exists, 120, "the S3 server answers")
    endpoint, bucket, key, secret = ready.read_text().splitlines()
    login = f"aws_access_key_id: {key}, aws_secret_access_key: {secret}"
    entry = f"{{s3: {{endpoint: '{endpoint}', bucket: {bucket}, region: eu-central-1, disable_ssl: true, force_path_style: true, {login}}}}}"
    site.cluster.node_yaml = f"backends: [{{namespace: .*, backend: {entry}}}]\n"
    for node in site.cluster.nodes:
        site.cluster.write_config(node)
    site.cluster.start()
    return endpoint


def push_small_images(nodes: list[Node], run: int) -> Callable[[], None]:
    """Their blobs; what it returns pushes the manifests, behind which write-back begins."""

    def push_blobs(image: int) -> list[tuple[str, int]]:
        contents = [random_bytes(SMALL_BYTES, (run * SMALL_IMAGES + image) * SMALL_LAYERS + layer) for layer in range(SMALL_LAYERS)]
        return [(nodes[image % 3].push_blob(f"bench/small{image}", content), SMALL_BYTES) for content in contents]

    def push_manifest(image: int) -> None:
        config, *layers = blobs[image]
        nodes[image % 3].push_manifest(f"bench/small{image}", f"v{run}", config, layers)

    with ThreadPoolExecutor(8) as pushers:
        blobs = list(pushers.map(push_blobs, range(SMALL_IMAGES)))

    def push_manifests() -> None:
        with ThreadPoolExecutor(8) as pushers:
            list(pushers.map(push_manifest, range(SMALL_IMAGES)))

    return push_manifests


def small_blobs(backends: Backends) -> Iterator[Figure]:
    """Images of many small layers from the cluster to an S3 server, and the same requests to the same server from a program that does
    nothing but send them."""
    replay = Path(__file__).parent / "s3_replay.py"
    blobs = SMALL_IMAGES * SMALL_LAYERS
    ours, theirs = [], []
    with Site(backends.bench.kraken, entries=["{__noop__: {}}"]) as site:
        ready = Path(site.cluster.folder) / "s3"
        with subprocess.Popen([sys.executable, str(replay), "serve", str(ready)], stdin=subprocess.PIPE) as server:
            endpoint = on_s3(site, ready)
            began = time.monotonic()
            host, port = endpoint.split(":")
            for run in range(backends.bench.runs):
                push_manifests = push_small_images(site.cluster.nodes, run)
                if run == 0:  # what a leader writes in its first minute it writes once more at the end of it
                    time.sleep(max(0.0, began + 65 - time.monotonic()))
                request("POST", host, int(port), "/replay/reset")
                started = time.monotonic()
                push_manifests()
                while int(request("GET", host, int(port), "/replay/tags").body) < SMALL_IMAGES:
                    assert time.monotonic() - started < 900, "not all tags are there"
                    time.sleep(0.2)  # the server has enough to do
                ours.append(blobs / (time.monotonic() - started))
                requests = request("POST", host, int(port), "/replay/reset").body
                again = subprocess.run([sys.executable, str(replay), "again", endpoint, "16"], input=requests, stdout=subprocess.PIPE, check=True)
                theirs.append(blobs / float(again.stdout))
            server.communicate()  # it ends with its standard input
    yield Figure("backends/small_blobs", "/s", ours, bar=0.8, peer="the same requests alone", peer_values=theirs)


FIGURES = {"pull": pull, "once": once, "push_cpu": push_cpu, "tasks": tasks, "tags": tags, "write_back": write_back, "small_blobs": small_blobs}
