"""TLS setup, renewal and migration, including the commands of docs/guides/tls.md."""

import contextlib
import gzip
import os
import shutil
import signal
import socket
import ssl
import subprocess
from collections.abc import Sequence

import pytest

from tests.support.harness import (
    SECURE,
    SLACK,
    Answer,
    Cluster,
    Connection,
    Process,
    digest_of,
    random_bytes,
    request,
    wait_for,
    write_layout,
)
from tests.support.harness.netns import Network
from tests.support.harness.released import released_binary
from tests.support.harness.typist import Typist, code_blocks
from tests.support.harness.workload import Writers

NODE_PORTS = (15000, 5000, 15002, 15003, 5003, 15004, 14002)


def ask(process: Process, port: int, method: str, target: str, authority: str, client: str = "", headers: dict[str, str] | None = None, source: str | None = None) -> Answer:
    """Over TLS, with the certificate in the folder `client`, if any."""
    context = ssl.create_default_context(cafile=authority)
    if client:
        context.load_cert_chain(os.path.join(client, "client.cert"), os.path.join(client, "client.key"))
    return request(method, process.host, port, target, headers=headers, timeout=30, tls=context, source=source)


def versions(process: Process, port: int, authority: str) -> list[str]:
    """Those in which a handshake succeeds."""
    spoken = []
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        context = ssl.create_default_context(cafile=authority)
        context.minimum_version = context.maximum_version = version
        with contextlib.suppress(ssl.SSLError), context.wrap_socket(socket.create_connection((process.host, port), 60), server_hostname=process.host) as connection:
            spoken.append(connection.version())
    return spoken


@pytest.mark.needs("skopeo")
def test_the_page_as_it_is_typed(kraken: str) -> None:
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        node, agent = cluster.nodes[0], cluster.agents[0]
        typist = Typist(kraken, os.path.join(cluster.folder, "typed"))
        create_ca, issue, use = (block.splitlines() for block in code_blocks("guides/tls.md", "Use your own CA"))
        for command in create_ca + issue:
            typist.type(command.replace("10.0.0.11", agent.host).replace("10.0.0.1", node.host))
        authority, client = (os.path.join(typist.folder, "pki", name) for name in ("ca.crt", "ci"))
        for process, label in ((node, "origin0"), (agent, "app1")):
            with open(process.config, "a", encoding="utf-8") as file:
                file.write(f"tls: {{dir: {typist.folder}/pki/{label}}}\n")
        cluster.start()

        layer = random_bytes(3_000_000, 1)
        write_layout(os.path.join(typist.folder, "image"), [layer])
        for command in use:
            typist.type(command.replace("10.0.0.1", node.host))
        stored = agent.pull_manifest("library/app", "v1").json()["layers"][0]["digest"]  # skopeo has compressed it
        assert gzip.decompress(agent.pull_blob("library/app", stored)) == layer

        for port in NODE_PORTS:
            target = "/livez" if port == 14002 else "/health"
            assert request("GET", node.host, port, target).status == 200, port
            assert ask(node, port, "GET", target, authority).status == 200, port
        for port in (16000, 16002):
            assert ask(agent, port, "GET", "/health", authority).status == request("GET", agent.host, port, "/health").status == 200
        assert versions(node, 15000, authority) == ["TLSv1.2", "TLSv1.3"]
        for process, port in ((node, 14001), (node, 15001), (agent, 16001)):
            assert versions(process, port, authority) == ["TLSv1.3"], port
        upload = f"/namespace/library%2Fapp/blobs/{digest_of(b'x')}/uploads"
        for port in (15002, 15000):
            assert ask(node, port, "POST", upload, authority).status == 403, port
            assert ask(node, port, "POST", upload, authority, client).status == 200, port
            # Only the node's own host is exempt, and not for a request that a proxy there has forwarded.
            assert ask(node, port, "POST", upload, authority, source="127.0.0.1").status == 200, port
            assert ask(node, port, "POST", upload, authority, headers={"X-Forwarded-For": "10.0.0.9"}, source="127.0.0.1").status == 403, port
        assert ask(node, 15000, "POST", "/v2/library/app/blobs/uploads/", authority).status == 202


def test_heads_that_are_slow_too_long_or_doubled_are_refused_over_tls(kraken: str) -> None:
    with Cluster(kraken, nodes=1, node_yaml="http: {header_timeout: 1s}\n") as cluster:
        node = cluster.nodes[0]
        folder = cluster.certify()[node.name]
        with open(node.config, "a", encoding="utf-8") as file:
            file.write(f"tls: {{dir: {folder}}}\n")
        cluster.start()
        node.push_image("library/app", "v1", [b"a layer"])
        context = ssl.create_default_context(cafile=f"{folder}/ca.crt")

        def status(*records: bytes) -> int:
            with context.wrap_socket(socket.create_connection((node.host, 15000), 60), server_hostname=node.host) as connection:
                for record in records:
                    connection.sendall(record)
                return int(connection.recv(1000).split()[1])

        begun = b"GET /v2/ HTTP/1.1\r\nHost: kraken\r\n"
        assert status(*(bytes([byte]) for byte in begun + b"\r\n")) == 200, "a record for each byte"
        assert status(begun) == 408
        assert status(begun + b"Long: " + b"x" * 70_000 + b"\r\n\r\n") == 431
        assert status(begun + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\nab") == 400
        assert status(begun + b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n") == 400
        assert ask(node, 15000, "GET", "/v2/_catalog?n=1000000000", f"{folder}/ca.crt").json() == {"repositories": ["library/app"]}


def test_a_new_certificate_is_taken_without_a_cut_connection(kraken: str) -> None:
    with Cluster(kraken, nodes=1) as cluster:
        node = cluster.nodes[0]
        typist = Typist(kraken, os.path.join(cluster.folder, "typed"))
        typist.type("kraken cert ca --dir pki")
        issue = f"kraken cert issue node --dir pki --label origin0 --host {node.host}"
        typist.type(issue + " --days 1")
        folder = os.path.join(typist.folder, "pki", "origin0")
        with open(node.config, "a", encoding="utf-8") as file:
            file.write(f"tls: {{dir: {folder}}}\n")
        cluster.start()
        content = random_bytes(30_000_000, 2)
        digest = node.push_blob("r/x", content)

        def shown() -> str:
            return typist.type(f"kraken cert show {node.host}:15000 --ca pki/ca.crt")

        def problems() -> list[str]:
            return [problem["text"] for problem in node.status()["problems"] if problem["code"] == "certificate"]

        def days_left() -> float:
            return node.metric("tls_cert_expiry_days", cert="server")

        before = shown()
        assert 0.9 < days_left() < 1.1 and not problems(), (days_left(), problems())
        context = ssl.create_default_context(cafile=os.path.join(folder, "ca.crt"))
        standing = Connection(node.host, 15000, context, 60 * SLACK)
        standing.request("GET", f"/v2/r/x/blobs/{digest}")
        answer = standing.getresponse()
        received = answer.read(1_000_000)

        # The first of two files is copied: a key of another certificate changes nothing.
        assert "already exists" in typist.type(issue, code=1)
        typist.type(issue + " --out new")
        shutil.copy(os.path.join(typist.folder, "new", "node.key"), folder)
        node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: any("does not match certificate" in text for text in problems()), 20, "status names the key")
        assert shown() == before
        shutil.copy(os.path.join(typist.folder, "new", "node.crt"), folder)
        node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: shown() != before, 20, "the new certificate is shown")
        assert not problems() and days_left() > 360
        assert received + answer.read() == content
        standing.request("GET", "/v2/")
        assert standing.getresponse().status == 200
        standing.close()


class Hosts(Cluster):
    """Each process on a host of its own, since nothing has to be secret on loopback; released nodes to begin with."""

    def __init__(self, kraken: str, network: Network) -> None:
        super().__init__(kraken, nodes=3, agents=1)
        for process, place in zip(self.nodes + self.agents, network.places, strict=True):
            process.host, process.prefix = place.address, place.prefix
        for node in self.nodes:
            node.environment["KRAKEN_OPEN"] = "true"
        for process in self.nodes + self.agents:
            self.configure(process, "{server: {disabled: true}}")
        self.today, self.kraken = self.kraken, released_binary(self.folder)

    def configure(self, process: Process, tls: str) -> None:
        self.write_config(process)
        with open(process.config, "a", encoding="utf-8") as file:
            file.write(f"tls: {tls}\n")

    def restart(self, processes: Sequence[Process], folders: dict[str, str], more: str = "") -> None:
        """One after the other, each with its certificate."""
        for process in processes:
            assert process.stop() == 0, process.log_text()[-2000:]
            self.configure(process, f"{{dir: {folders[process.name]}, {more}}}")
            process.start()
            self.wait_ready([process])


def test_released_nodes_to_tls_alone_without_a_failed_request(kraken: str) -> None:
    with Network(4) as network, Hosts(kraken, network) as cluster:
        cluster.start()
        agent = cluster.agents[0]
        writers = Writers(cluster).start()
        cluster.kraken = cluster.today
        folders = cluster.certify()
        secure = ssl.create_default_context(cafile=f"{folders[agent.name]}/ca.crt")
        secure.load_cert_chain(f"{folders[agent.name]}/agent.crt", f"{folders[agent.name]}/agent.key")  # tags are written on a port of stock's
        try:
            cluster.restart(cluster.nodes, folders, "server: {disabled: true}")
            SECURE.update({node.host: secure for node in cluster.nodes})
            cluster.restart(cluster.agents, folders)
            SECURE[agent.host] = secure
            cluster.restart(cluster.nodes, folders)
            blobs, _ = writers.acknowledged()
            wait_for(lambda: writers.acknowledged()[0] > blobs + 5, 30, "pushes go on over TLS alone")
            print(f"  the longest pause of a writer was {writers.stop():.1f} s", flush=True)
            writers.check(cluster.nodes)
            digest, content = next(iter(writers.blobs.items()))
            assert agent.pull_blob("load/x", digest) == content
        finally:
            writers.stopping.set()
            SECURE.clear()
        for process, port in ((cluster.nodes[0], 15000), (cluster.nodes[0], 15002), (agent, 16000)):
            refused = request("GET", process.host, port, "/v2/")
            assert refused.status == 400 and f"use https://{process.host}:{port}" in refused.body.decode(), refused
        for known, code in ({}, 1), ({"KRAKEN_CA": f"{folders[agent.name]}/ca.crt"}, 0):
            asked = subprocess.run([kraken, "status", "--host", cluster.nodes[0].host], capture_output=True, text=True, env={**os.environ, **known}, check=False)
            assert asked.returncode == code and (code == 0 or "KRAKEN_CA" in asked.stderr), asked

        # A certificate of another node is none.
        stranger = cluster.nodes[2]
        assert stranger.stop() == 0
        cluster.configure(stranger, f"{{dir: {folders['node1']}}}")
        stranger.start()
        assert stranger.wait_exit() != 0
        assert "but this node is origin2" in stranger.log_text()
