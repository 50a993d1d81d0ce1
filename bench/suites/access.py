"""The cost of TLS and of authorization."""

import subprocess
from collections.abc import Callable, Iterator
from functools import partial

from bench.clients import BLOB_BYTES, BLOB_REPOSITORY, REGISTRY_PORT, Result, blob_path
from bench.context import Context
from bench.figure import Figure
from bench.peers.nginx import nginx
from bench.sampling import interleave
from bench.usage import with_server_cpu
from tests.support.harness import Cluster, random_bytes
from tests.support.harness.access import basic, bearer, guarded, push

CIPHER = "TLS_AES_128_GCM_SHA256"


def enable_tls(cluster: Cluster) -> dict[str, str]:
    """Returns each node's certificate directory."""
    directories = cluster.certify()
    for node in cluster.nodes:
        with open(node.config, "a", encoding="utf-8") as file:
            file.write(f"tls: {{dir: {directories[node.name]}}}\n")
    return directories


def download_rate(ca: str, url: str) -> float:
    """MB/s."""
    command = ["curl", "--silent", "--show-error", "--fail", "--tlsv1.3", "--tls13-ciphers", CIPHER, "--cacert", ca, "--output", "/dev/null"]
    return float(subprocess.check_output([*command, "--write-out", "%{speed_download}", url])) / 1e6


def tls_blob(context: Context) -> Iterator[Figure]:
    with Cluster(context.kraken, nodes=1) as cluster:
        node = cluster.nodes[0]
        certificates = enable_tls(cluster)[node.name]
        cluster.start()
        digest = context.clients.push(node, BLOB_BYTES)["digest"]
        with nginx(node.host, node.pull_blob(BLOB_REPOSITORY, digest), certificates) as address:
            urls = [f"https://{node.host}:{REGISTRY_PORT}{blob_path(digest)}", f"https://{address}/blob"]
            ours, theirs = interleave(partial(download_rate, f"{certificates}/ca.crt"), urls, context.runs)
    yield Figure("access/tls_blob", "MB/s", ours, theirs, peer="nginx, same cipher", target=0.9)


def manifest_cpu(context: Context) -> Iterator[Figure]:
    """Server CPU per manifest read with a bearer token, compared with a cluster that has TLS but no authentication."""

    def reader(cluster: Cluster, user: str | None) -> Callable[[], Result]:
        node = cluster.start().nodes[0]
        manifest = push(node, basic(user) if user else {}, "team-a/app", "v1", random_bytes(1000, 1))[-1].headers["Docker-Content-Digest"]
        load = partial(context.clients.rate, cluster.nodes, REGISTRY_PORT, f"/v2/team-a/app/manifests/{manifest}", seconds=context.seconds)
        if user:
            load = partial(load, header="Authorization: " + bearer(node, user, "repository:team-a/app:pull")["Authorization"])
        return partial(with_server_cpu, cluster.nodes, load)

    with guarded(context.kraken, nodes=3) as secured, Cluster(context.kraken) as anonymous:
        enable_tls(anonymous)
        ours, theirs = interleave(lambda read: read()["server_us"], [reader(secured, "alice"), reader(anonymous, None)], context.runs)
    yield Figure("access/manifest_cpu", "us", ours, theirs, peer="without authentication", target=1.15, at_most=True, summary=min)
