"""Rights hold between peers, too: pieces go to those alone who show a capability for the blob, also while all nodes are down."""

import base64
import contextlib
import os
import re
import socket
import ssl
import struct
import subprocess
import time
from pathlib import Path

from tests.support.harness import SLACK, Cluster, Process, digest_of, infohash_of, random_bytes, request, wait_for
from tests.support.harness.access import HASH, basic, push
from tests.support.harness.doctor import doctor
from tests.support.harness.peers import read_exactly, varint
from tests.support.harness.pulls import pull_in_thread

RULES = """\
    - {repositories: [team-a/**], to: ["agent:agent0", "agent:agent1"], may: [pull]}
    - {repositories: [team-b/**], to: [group:agents], may: [pull]}
    - {repositories: ["**"], to: [user:root], may: [push, admin]}
"""
SELF = bytes([7] * 20)  # the peer that a test plays
HOUR = 3600


def guarded(kraken: str, node_yaml: str = "", agent_yaml: str = "") -> Cluster:
    """A node and three agents, of which the last has no right to team-a."""
    cluster = Cluster(kraken, nodes=1, agents=3, agent_yaml=agent_yaml)
    users = os.path.join(cluster.folder, "users")
    with open(users, "w", encoding="utf-8") as file:
        file.write(f"root:{HASH}\n")
    for name, folder in cluster.certify().items():
        with open(os.path.join(cluster.folder, f"{name}.yaml"), "a", encoding="utf-8") as file:
            file.write(f"tls: {{dir: {folder}}}\n")
            if name.startswith("node"):
                file.write(f"access:\n  htpasswd: {users}\n  rules:\n{RULES}{node_yaml}")
    return cluster


def wait_for_word(cluster: Cluster, word: str) -> None:
    """Until all agents have heard what their peers have to show."""
    for agent in cluster.agents:
        path = os.path.join(agent.folder, "cache", "_access")

        def has_heard(path: str = path) -> bool:
            with contextlib.suppress(FileNotFoundError), open(path, encoding="ascii") as file:
                return file.read() == word
            return False

        wait_for(has_heard, 60, f"{agent.name} has heard that p2p.access is {word}")


def with_length(content: bytes) -> bytes:
    return struct.pack(">I", len(content)) + content


def capability(signer: str, digest: str, peer: bytes = SELF, address: str = "127.0.0.1", lasts: float = HOUR) -> str:
    """As the node signs it whose certificate is in the folder `signer`."""
    said = b"kraken capability 1\n" + with_length(b"team-a/app") + bytes.fromhex(digest.split(":")[1]) + peer
    said += struct.pack(">I", 1) + with_length(address.encode()) + struct.pack(">q", int(time.time() + lasts))
    with open(os.path.join(signer, "node.crt"), encoding="ascii") as file:
        certificate = ssl.PEM_cert_to_DER_cert(re.findall("-----BEGIN.*?END CERTIFICATE-----\n", file.read(), re.DOTALL)[0])
    signed = subprocess.run(["openssl", "dgst", "-sha256", "-sign", os.path.join(signer, "node.key")], input=said, check=True, capture_output=True).stdout
    # SEQUENCE { INTEGER r, INTEGER s }, and what is wanted is both with 32 bytes each.
    r_bytes = signed[3]
    r, s = signed[4 : 4 + r_bytes], signed[6 + r_bytes :]
    numbers = b"".join(number[-32:].rjust(32, b"\0") for number in (r, s))
    return base64.urlsafe_b64encode(with_length(said) + with_length(certificate) + numbers).decode().rstrip("=")


class Blob:
    def __init__(self, cluster: Cluster, repository: str, content: bytes) -> None:
        node = cluster.nodes[0]
        assert push(node, basic("root"), repository, "v1", content)[-1].status == 201
        self.content, self.digest, self.repository = content, digest_of(content), repository
        answer = request("GET", node.host, 15003, f"/namespace/{repository.replace('/', '%2F')}/blobs/{self.digest}/metainfo", headers=basic("root"))
        self.metainfo = answer.json()
        pki = os.path.join(cluster.folder, "pki")
        self.certified = ssl.create_default_context(cafile=f"{pki}/ca.crt")
        self.certified.load_cert_chain(f"{pki}/agent1/agent.crt", f"{pki}/agent1/agent.key")

    def first_bytes(
        self, process: Process, shown: str, peer: bytes = SELF, source: str = "", tls: ssl.SSLContext | None = None, is_plain: bool = False
    ) -> bytes:
        """What this process gives a peer that asks for the first piece and shows that; b"": it closes the connection.

        By default, the peer has an agent's certificate.
        """

        def field(number: int, body: bytes) -> bytes:
            return varint(number << 3 | 2) + varint(len(body)) + body

        info = self.metainfo["Info"]
        pieces = len(info["PieceSums"])
        bitfield = struct.pack(">Q", pieces) + bytes((pieces + 63) // 64 * 8)
        body = field(2, infohash_of(self.metainfo).encode()) + field(3, info["Name"].encode()) + field(4, peer.hex().encode()) + field(5, bitfield)
        hello = field(3, body + (field(100, shown.encode()) if shown else b""))
        wanted = b"\x10\x01" + field(4, b"\x20" + varint(min(info["PieceLength"], info["Length"])))
        port = 15001 if process.role == "node" else 16001
        plain = socket.create_connection((process.host, port), 30 * SLACK, (source, 0) if source else None)
        with plain if is_plain else (tls or self.certified).wrap_socket(plain, server_hostname=process.host) as connection:
            try:
                connection.sendall(with_length(hello) + with_length(wanted))
                for _ in ("its handshake", "the head of the piece"):
                    read_exactly(connection, struct.unpack(">I", read_exactly(connection, 4))[0])
                return read_exactly(connection, 100)
            except (ConnectionError, ssl.SSLEOFError):
                return b""


def test_only_who_may_pull_gets_pieces(kraken: str) -> None:
    with guarded(kraken) as cluster:
        cluster.start()
        wait_for_word(cluster, "on")
        node, (first, second, stranger) = cluster.nodes[0], cluster.agents
        secret = Blob(cluster, "team-a/app", random_bytes(9_000_000, 1))
        other = Blob(cluster, "team-b/app", random_bytes(9_000_000, 2))
        for agent in (first, second):
            assert agent.pull_blob("team-a/app", secret.digest) == secret.content
        assert stranger.pull_blob("team-b/app", other.digest) == other.content
        refused = {name: stranger.registry("GET", f"/v2/{name}/app/blobs/{secret.digest}").status for name in ("team-a", "team-b")}
        assert refused == {"team-a": 403, "team-b": 404}, refused

        pki = os.path.join(cluster.folder, "pki")
        elsewhere = os.path.join(cluster.folder, "elsewhere")
        for words in (["ca"], ["issue", "node", "--label", "origin0", "--host", node.host, "--out", f"{elsewhere}/node0"]):
            subprocess.run([kraken, "cert", *words, "--dir", elsewhere], check=True, stdout=subprocess.DEVNULL)
        good = capability(f"{pki}/node0", secret.digest)
        for giver in (node, first):
            expected = secret.content[:100]
            assert secret.first_bytes(giver, good) == expected, giver.name
            for what, shown in (
                ("nothing", ""),
                ("another blob's", capability(f"{pki}/node0", other.digest)),
                ("another peer's", capability(f"{pki}/node0", secret.digest, peer=bytes(20))),
                ("one that has ended", capability(f"{pki}/node0", secret.digest, lasts=-HOUR)),
                ("another cluster's", capability(f"{elsewhere}/node0", secret.digest)),
            ):
                assert secret.first_bytes(giver, shown) == b"", f"{giver.name} gives a piece to who shows {what}"
            assert secret.first_bytes(giver, good, source=f"{cluster.subnet.prefix}.77") == b"", "it was read on its way"
        assert first.metric("kraken_p2p_denied_total") == 6

        # What was said last counts after a restart without any node.
        node.kill()
        first.kill()
        first.start()

        def gives() -> bytes:
            with contextlib.suppress(ConnectionRefusedError):
                return secret.first_bytes(first, good)
            return b""

        assert wait_for(gives, 60, "the agent gives pieces again") == secret.content[:100]
        assert secret.first_bytes(first, "") == b""
        assert secret.first_bytes(first, good, is_plain=True) == b""


def test_downloads_among_agents_go_on_without_nodes(kraken: str) -> None:
    slow = "scheduler:\n  conn:\n    bandwidth:\n      enable: true\n      ingress_bits_per_sec: 160Mbit\n      egress_bits_per_sec: 800Mbit\n"
    with guarded(kraken, agent_yaml=slow) as cluster:
        cluster.start()
        wait_for_word(cluster, "on")
        first, second, _ = cluster.agents
        blob = Blob(cluster, "team-a/app", random_bytes(80_000_000, 3))
        assert first.pull_blob(blob.repository, blob.digest) == blob.content
        results: dict[str, object] = {}
        thread = pull_in_thread(second, blob.digest, results, "second", blob.repository)
        wait_for(lambda: second.metric("kr_p2p_received_bytes_total", **{"from": "peer"}) > 0, 60, "the neighbour gives")
        cluster.nodes[0].kill()
        before = second.metric("kr_p2p_received_bytes_total")
        thread.join()
        assert results["second"] == blob.digest, results
        print(f"  {(len(blob.content) - before) / 1e6:.0f} of {len(blob.content) / 1e6:.0f} MB came after the last node was gone", flush=True)
        assert before < len(blob.content) * 0.9, "the pull was over before the node was killed"


def test_switched_off_it_is_said_and_on_again_it_holds(kraken: str) -> None:
    with guarded(kraken, node_yaml="p2p: {access: off}\n") as cluster:
        cluster.start()
        wait_for_word(cluster, "off")
        node, first = cluster.nodes[0], cluster.agents[0]
        secret = Blob(cluster, "team-a/app", random_bytes(9_000_000, 4))
        assert first.pull_blob("team-a/app", secret.digest) == secret.content

        def problems() -> list[str]:
            status = request("GET", node.host, 14002, "/status", headers=basic("root")).json()
            return [problem["text"] for problem in status["problems"] if problem["code"] == "open_peers"]

        for giver in (node, first):
            assert secret.first_bytes(giver, "") == secret.content[:100], giver.name
        (told,) = problems()
        assert "any peer can download private images" in told and told in node.log_text(), told
        node.kill()
        _, said = doctor(kraken, node.config)
        assert f"p2p.access: {told}" in said["note"], said
        node.start()
        cluster.wait_ready([node])

        with open(node.config, encoding="utf-8") as file:
            settings = file.read()
        with open(node.config, "w", encoding="utf-8") as file:
            file.write(settings.replace("access: off", "access: on"))
        node.process.send_signal(1)
        wait_for(lambda: not problems(), 20, "the node has its new setting")
        wait_for_word(cluster, "on")
        for giver in (node, first):
            assert secret.first_bytes(giver, "") == b"", giver.name


def test_an_agent_may_go_by_the_repositorys_name(kraken: str) -> None:
    with guarded(kraken) as cluster:
        by_host, by_name, _ = cluster.agents
        with open(by_name.config, encoding="utf-8") as file:
            settings = file.read()
        with open(by_name.config, "w", encoding="utf-8") as file:
            file.write(settings.replace("agent:\n", "agent:\n  access: repository\n", 1))
        cluster.start()
        blob = Blob(cluster, "team-a/app", random_bytes(2_000_000, 5))

        def answers(agent: Process) -> tuple[int, ...]:
            there = agent.registry("GET", f"/v2/team-a/app/blobs/{blob.digest}").status
            elsewhere = (agent.registry(method, f"/v2/team-b/app/blobs/{blob.digest}").status for method in ("GET", "HEAD"))
            api = request("GET", agent.host, 16002, f"/namespace/team-b%2Fapp/blobs/{blob.digest}").status
            return there, *elsewhere, api

        assert answers(by_host) == (200, 404, 404, 404)
        assert answers(by_name) == (200, 404, 404, 404)
        manifest = by_name.pull_manifest("team-a/app", "v1")
        assert manifest.status == 200
        cluster.nodes[0].kill()
        assert answers(by_name)[0] == 200
        assert by_name.registry("GET", f"/v2/team-b/app/blobs/{blob.digest}").status == 404, "the refusal is remembered"
        assert by_name.registry("GET", f"/v2/team-b/new/blobs/{blob.digest}").status == 503


def test_a_fleet_comes_to_encrypt_its_pieces_host_by_host(kraken: str) -> None:
    off = "p2p: {encryption: off}\n"
    with guarded(kraken, node_yaml=off) as cluster:
        cluster.start()
        wait_for_word(cluster, "on")
        node, first = cluster.nodes[0], cluster.agents[0]
        pki = os.path.join(cluster.folder, "pki")
        blob = Blob(cluster, "team-b/plain", random_bytes(1_000_000, 9))
        assert first.pull_blob(blob.repository, blob.digest) == blob.content
        for giver in (node, first):
            assert blob.first_bytes(giver, capability(f"{pki}/node0", blob.digest), is_plain=True) == blob.content[:100], giver.name
        for step, process in enumerate([*cluster.agents, node]):
            process.stop()
            config = Path(process.config)
            config.write_text(config.read_text().replace(off, "") + ("" if process is node else "p2p: {encryption: on}\n"))
            process.start()
            cluster.wait_ready()
            blob = Blob(cluster, f"team-b/app{step}", random_bytes(40_000_000 if process is node else 9_000_000, step))
            given = sum(agent.metric("kr_p2p_given_bytes_total") for agent in cluster.agents)
            for agent in cluster.agents:
                assert agent.pull_blob(blob.repository, blob.digest) == blob.content, (process.name, agent.name)
        assert sum(agent.metric("kr_p2p_given_bytes_total") for agent in cluster.agents) > given, "agents give to each other over TLS"

        nameless = ssl.create_default_context(cafile=f"{pki}/ca.crt")
        good = capability(f"{pki}/node0", blob.digest)
        for giver in (node, first):
            assert blob.first_bytes(giver, good) == blob.content[:100], giver.name
            assert blob.first_bytes(giver, good, is_plain=True) == b"", f"{giver.name} gives a piece without TLS"
            assert blob.first_bytes(giver, good, tls=nameless) == b"", f"{giver.name} gives a piece to who has no certificate"
            assert blob.first_bytes(giver, "") == b"", "a certificate is no right to the blob"
        wait_for(lambda: "connected without TLS" in node.log_text(), 30, "the log says why")
