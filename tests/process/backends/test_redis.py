"""Nodes on real Redis servers that lose things: one that evicts, and a cluster of six whose master dies."""

import contextlib
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator

from tests.support.harness import Cluster, random_bytes, require_program, wait_for
from tests.support.harness.pulls import check_pull

PORT = 7000


def ask(host: str, *words: str) -> str:
    return subprocess.run(["redis-cli", "-h", host, "-p", str(PORT), *words], capture_output=True, text=True, timeout=120, check=False).stdout


@contextlib.contextmanager
def server(cluster: Cluster, host: str, *options: str) -> Iterator[subprocess.Popen[bytes]]:
    folder = os.path.join(cluster.folder, host)
    os.mkdir(folder)
    words = ["redis-server", "--bind", host, "--bind-source-addr", host, "--protected-mode", "no", "--port", str(PORT), "--save", "", "--dir", folder]
    # Of Debian's redis-tools, which start no service: the server goes by the name that it is called by.
    with subprocess.Popen([*words, *options], executable=require_program("redis-check-rdb"), stdout=subprocess.DEVNULL) as process:
        try:
            wait_for(lambda: "PONG" in ask(host, "PING"), 30, "Redis answers")
            yield process
        finally:
            process.kill()


def write_back_to(cluster: Cluster, host: str) -> None:
    """Starts its node, which takes that server for durable, and keeps nothing that it need not."""
    entry = f"{{namespace: .*, durable: true, backend: {{redis_blob: {{redis: {{addr: '{host}:{PORT}'}}}}, name_path: identity}}}}"
    cluster.node_yaml = f"  eviction: {{above: 1, down_to: 0, interval: 1s}}\nbackends: [{entry}]\n"  # any disk is fuller than that
    cluster.write_config(cluster.nodes[0])
    cluster.start()


def test_a_redis_that_may_lose_a_blob_never_has_its_only_copy(kraken: str) -> None:
    with Cluster(kraken, nodes=1) as cluster, server(cluster, host := f"{cluster.subnet.prefix}.201", "--maxmemory-policy", "allkeys-lru"):
        node = cluster.nodes[0]
        write_back_to(cluster, host)
        layer = random_bytes(1_000_000, 1)
        manifest, (digest,) = node.push_image("library/app", "v1", [layer])
        for told, cure in (("is not noeviction", ("maxmemory-policy", "noeviction")), ("neither appendonly nor save", ("appendonly", "yes"))):
            wait_for(lambda told=told: told in str(node.status()["problems"]), 60, f"the status says: {told}")
            assert node.has_file(digest)
            assert "OK" in ask(host, "CONFIG", "SET", *cure)
        wait_for(lambda: not node.has_file(digest), 90, "the blob leaves the disk")
        check_pull(node, "library/app", "v1", manifest, [layer])


def test_a_write_to_a_durable_redis_counts_when_its_replica_has_it(kraken: str) -> None:
    with Cluster(kraken, nodes=1) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        master, behind = (f"{cluster.subnet.prefix}.{number}" for number in (201, 202))
        stack.enter_context(server(cluster, master, "--appendonly", "yes", "--repl-diskless-sync-delay", "0"))
        replica = stack.enter_context(server(cluster, behind, "--replicaof", master, str(PORT)))
        wait_for(lambda: "state=online" in ask(master, "INFO", "replication"), 60, "the replica follows")
        write_back_to(cluster, master)
        replica.send_signal(signal.SIGSTOP)
        _, (digest,) = node.push_image("library/app", "v1", [random_bytes(100_000, 1)])
        wait_for(lambda: "no Redis replica acknowledged the write" in str(node.status()["problems"]), 60, "the status says what is waited for")
        assert node.has_file(digest)
        replica.send_signal(signal.SIGCONT)
        wait_for(lambda: not node.has_file(digest), 90, "the blob leaves the disk")
        assert digest.removeprefix("sha256:") in ask(behind, "KEYS", "*")


def test_a_cluster_of_six_takes_and_gives_everything_through_a_failover(kraken: str) -> None:
    with Cluster(kraken, nodes=1) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        hosts = [f"{cluster.subnet.prefix}.{201 + number}" for number in range(6)]
        options = ("--cluster-enabled", "yes", "--cluster-node-timeout", "3000", "--repl-diskless-sync-delay", "0")
        servers = [stack.enter_context(server(cluster, host, *options)) for host in hosts]
        addresses = [f"{host}:{PORT}" for host in hosts]
        assert "All 16384 slots covered" in ask(hosts[0], "--cluster", "create", *addresses, "--cluster-replicas", "1", "--cluster-yes")
        entries = [f"{{namespace: .*, backend: {{{kind}: {{redis_cluster: {{addrs: {addresses}}}}}, name_path: identity}}}}" for kind in ("redis_blob", "redis_tag")]
        cluster.node_yaml = f"backends: [{', '.join(entries)}]\n"
        cluster.write_config(node)
        cluster.start()
        images = {}

        def push(tag: str) -> None:
            layers = [random_bytes(100_000, f"{tag} {number}") for number in range(20)]  # so many that each master has some
            images[tag] = (node.push_image("library/app", tag, layers)[0], layers)
            wait_for(lambda: f"tasks.tag_written_back tag=library/app:{tag}" in node.log_text(), 120, "the image is in the backend")

        def keys(some: list[str]) -> int:
            return sum(int(ask(host, "DBSIZE")) for host in some)

        push("before")
        wait_for(lambda: keys(hosts[3:]) == keys(hosts[:3]), 60, "the replicas have what their masters have")
        assert ask(hosts[0], "ROLE").startswith("master") and keys(hosts[:1]) > 0
        servers[0].kill()
        push("meanwhile")
        node.kill()
        shutil.rmtree(node.folder)
        cluster.start()
        for tag, (manifest, layers) in images.items():
            check_pull(node, "library/app", tag, manifest, layers)
