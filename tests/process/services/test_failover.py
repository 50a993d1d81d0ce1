"""Real Redis servers with TLS, Sentinel and ACLs, and primaries that hang or are demoted. All tests share one node."""

import contextlib
import http.server
import select
import signal
import socket
import socketserver
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.process.content.images import make_image
from tests.process.services.site import Site
from tests.support.harness import MockServer, require_program, wait_for
from tests.support.harness.upstream import certificate

PASSWORD, SENTINEL_PASSWORD = "redis-s3cret", "sentinel-s3cret"
IMAGE = make_image("failover", layer=b"layer")


class Redis:
    """Speaks only TLS."""

    def __init__(self, site: RedisSite, port: int, *lines: str, sentinel: bool = False) -> None:
        self.host, self.port, self.pem = site.host(210), port, site.pem
        self.address, self.password = f"{self.host}:{port}", SENTINEL_PASSWORD if sentinel else PASSWORD
        config = Path(site.folder, f"redis-{port}", "redis.conf")
        config.parent.mkdir()
        config.write_text(
            f"bind {self.host}\nbind-source-addr {self.host}\nport 0\ntls-port {port}\ndir {config.parent}\nlogfile log\n"
            f"tls-cert-file {self.pem}\ntls-key-file {self.pem}\ntls-ca-cert-file {self.pem}\ntls-auth-clients no\ntls-replication yes\ntls-cluster yes\n"
            f"requirepass {self.password}\nmasterauth {PASSWORD}\nrepl-diskless-sync-delay 0\n" + "\n".join(lines)
        )
        self.process = subprocess.Popen(["redis-sentinel" if sentinel else "redis-server", config], executable=require_program("redis-check-rdb"))
        site.cleanup.callback(self.process.wait)
        site.cleanup.callback(self.process.kill)
        wait_for(lambda: self.ask("PING") == "PONG", 30, "Redis listens")

    def ask(self, *words: object) -> str:
        command = ["redis-cli", "--tls", "--cacert", self.pem, "-a", self.password, "-h", self.host, "-p", self.port, *words]
        return subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=30, check=False).stdout.strip()

    def wait_for_key(self, key: str, db: int = 0) -> None:
        wait_for(lambda: self.ask("-n", db, "KEYS", key) == key, 60, f"{self.address} has {key}", interval=0.3)


class Endpoint(socketserver.ThreadingTCPServer):
    """Like a DNS name or a Kubernetes service: new connections go to `primary`, and open ones stay."""

    daemon_threads = True
    primary: Redis

    def finish_request(self, client: socket.socket, _address: object) -> None:
        with contextlib.suppress(OSError), socket.create_connection((self.primary.host, self.primary.port)) as server:
            while data := (ready := select.select([client, server], [], [])[0][0]).recv(65536):
                (server if ready is client else client).sendall(data)


class EmptyNameNode(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(404)
        self.end_headers()
        self.wfile.write(b'{"RemoteException": {"exception": "FileNotFoundException", "message": "none"}}')


class RedisSite(Site):
    def serve(self, server: socketserver.TCPServer) -> str:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.cleanup.callback(server.server_close)
        self.cleanup.callback(server.shutdown)
        return "{}:{}".format(*server.server_address)

    def add_redis(self, name: str, durable: bool = False, **settings: object) -> None:
        self.add_backend(name, {"redis_tag": {"password": PASSWORD, **settings}, "name_path": "identity"}, tls={"ca": f"{self.pem}.crt"}, durable=durable)

    def push(self, name: str, tag: str) -> str:
        assert self.client(f"{name}/app").push(IMAGE, tag) == 201
        return f"{name}/app:{tag}"


@pytest.fixture(scope="module")
def site(kraken: str) -> Iterator[RedisSite]:
    with RedisSite(kraken) as site:
        host = site.host(210)
        site.pem = certificate(site.folder, "redis", host, days=2)
        site.endpoint = Endpoint((host, 0), socketserver.BaseRequestHandler)
        site.add_redis("single", redis={"addr": site.serve(site.endpoint)})
        site.add_redis("cluster", redis_cluster={"addrs": [f"{host}:7003", f"{host}:7004"]})
        site.add_redis("sentinel", db=3, redis_sentinel={"addrs": [f"{host}:7000", f"{host}:7007"], "master_name": "main", "password": SENTINEL_PASSWORD})
        site.add_redis("unverified", True, redis={"addr": f"{host}:7008"}, username="limited")
        site.add_redis("vouched", True, redis={"addr": f"{host}:7008"}, username="limited", assume_durable=True, replicas=0)
        site.add_backend("untrusted", {"redis_tag": {"redis": {"addr": f"{host}:7008"}, "tls": True}})
        site.add_backend("hdfs", {"hdfs": {"namenodes": [f"{host}:9870", site.serve(MockServer((host, 0), EmptyNameNode))]}})
        yield site.start()
        assert "s3cret" not in site.node.log_text()


def test_writes_leave_a_demoted_primary(site: RedisSite) -> None:
    old, new = Redis(site, 7001), Redis(site, 7002)
    site.endpoint.primary = old
    old.wait_for_key(site.push("single", "v1"))
    site.endpoint.primary = new
    assert old.ask("REPLICAOF", new.host, new.port) == "OK"
    new.wait_for_key(site.push("single", "v2"))


def test_reads_leave_a_cluster_primary_that_hangs(site: RedisSite) -> None:
    old, new = (Redis(site, port, "cluster-enabled yes") for port in (7003, 7004))
    assert old.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383) == new.ask("CLUSTER", "MEET", old.host, old.port) == "OK"
    wait_for(lambda: new.ask("CLUSTER", "REPLICATE", old.ask("CLUSTER", "MYID")) == "OK", 30, "the replica joins", interval=0.3)
    new.wait_for_key(site.push("cluster", "v1"))
    old.process.send_signal(signal.SIGSTOP)
    assert new.ask("CLUSTER", "FAILOVER", "TAKEOVER") == "OK"
    wait_for(lambda: new.ask("SET", "cluster/app:v2", IMAGE.name) == "OK", 30, "the replica takes over", interval=0.3)
    wait_for(lambda: site.client("cluster/app").resolve("v2") == IMAGE.name, 20, "the new primary is read", interval=0.3)


def test_sentinel_replaces_a_primary_that_hangs(site: RedisSite) -> None:
    old = Redis(site, 7005)
    new = Redis(site, 7006, f"replicaof {old.host} {old.port}")
    wait_for(lambda: "state=online" in old.ask("INFO", "replication"), 30, "the replica is in sync", interval=0.3)
    rules = (f"monitor main {old.host} {old.port} 1", f"auth-pass main {PASSWORD}", "down-after-milliseconds main 2000", "failover-timeout main 5000")
    sentinel = Redis(site, 7007, *(f"sentinel {rule}" for rule in rules), sentinel=True)
    new.wait_for_key(site.push("sentinel", "v1"), db=3)
    wait_for(lambda: new.address in sentinel.ask("SENTINEL", "REPLICAS", "main"), 30, "Sentinel knows the replica", interval=0.3)
    old.process.send_signal(signal.SIGSTOP)
    new.wait_for_key(site.push("sentinel", "v2"), db=3)


def test_restricted_commands_and_an_unknown_ca_are_explained(site: RedisSite) -> None:
    site.endpoint.primary = Redis(site, 7008, f"user limited on >{PASSWORD} ~* +@all -@dangerous")
    results = dict(line.lstrip("~").split(None, 1) for line in site.run("backend", "check", site.node.config).stdout.splitlines())
    assert results["vouched"].strip() == "good"
    assert "assume_durable" in results["unverified"] and "certificate" in results["untrusted"]


def test_reads_leave_a_namenode_that_hangs(site: RedisSite) -> None:
    with socket.create_server((site.host(210), 9870)):
        assert site.client("hdfs/app").resolve("v1") == 503
        wait_for(lambda: site.client("hdfs/app").resolve("v1") == 404, 20, "the second NameNode is used", interval=0.3)
        assert site.client("hdfs/app").resolve("v2") == 404
