"""Enrollment by join token or shared secret, including the commands of docs/guides/tls.md."""

import http.server
import json
import os
import re
import shlex
import shutil
import ssl
import subprocess
import threading
import time
from typing import ClassVar

from tests.support.harness import Agent, Cluster, MockServer, Node, Process, random_bytes, wait_for
from tests.support.harness.access import OPENSSL
from tests.support.harness.typist import Typist, code_blocks

SHARED = "what-all-of-the-hosts-know"
DAY = 24 * 3600


class Secured(Cluster):
    """Nodes with certificates and the authority for agents; the agents have nothing but a folder for theirs."""

    def __init__(self, kraken: str, nodes: int = 1, agents: int = 1) -> None:
        super().__init__(kraken, nodes=nodes, agents=agents)
        self.typist = Typist(kraken, os.path.join(self.folder, "typed"))
        self.typist.environment["KRAKEN_HOST"] = self.nodes[0].host
        self.pki = os.path.join(self.typist.folder, "pki")

    def certify_nodes(self) -> None:
        self.typist.type("kraken cert ca --dir pki")
        for node in self.nodes:
            self.typist.type(f"kraken cert issue node --dir pki --label origin{node.index} --host {node.host}")
        self.typist.type("kraken cert issue agents-ca --dir pki")

    def install(self) -> None:
        """As the page says it: where the files go, and who names them."""
        self.typist.type("kraken cert issue client --dir pki --label operator")
        self.typist.environment["KRAKEN_CERT"] = f"{self.pki}/operator"
        for process in self.nodes + self.agents:
            folder = self.tls(process)
            os.makedirs(folder)
            for name in (f"origin{process.index}", "agents-ca") if process.role == "node" else ():
                shutil.copytree(os.path.join(self.pki, name), folder, dirs_exist_ok=True)
            with open(process.config, "a", encoding="utf-8") as file:
                file.write(f"tls: {{dir: {folder}}}\n")

    def start_nodes(self) -> None:
        for node in self.nodes:
            node.start()
        self.wait_ready(self.nodes)

    @staticmethod
    def tls(process: Process) -> str:
        return os.path.join(process.folder, "tls")

    def token(self, more: str = "") -> str:
        return str(self.typist.type(f"kraken cert token --agents {more}").strip())

    def join(self, agent: Agent, token: str) -> None:
        agent.environment = {"KRAKEN_JOIN": f"{self.nodes[0].host}:15000", "KRAKEN_TOKEN": token}
        agent.start()

    def sign(self, key: str, identity: str, begins: float, ends: float) -> str:
        """A certificate by the authority for agents, as whoever has its key can make it. Times from now on, in seconds."""

        def text(after: float) -> str:
            return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + after))

        folder = os.path.join(self.folder, "by-hand")
        os.makedirs(folder, exist_ok=True)
        for name, content in (("config", OPENSSL), ("index", ""), ("names", f"subjectAltName = URI:{identity}\nextendedKeyUsage = clientAuth\n")):
            with open(os.path.join(folder, name), "w", encoding="utf-8") as file:
                file.write(content)
        authority = os.path.join(self.pki, "agents-ca", "agents-ca")
        signed_by = f"-cert {authority}.crt -keyfile {authority}.key -startdate {text(begins)} -enddate {text(ends)}"
        for command in (
            f"openssl req -new -key {key} -subj /CN=x -out request",
            f"openssl ca -config config -batch -notext -in request -out made -extfile names {signed_by}",
        ):
            subprocess.run(shlex.split(command), cwd=folder, check=True, capture_output=True)
        made = ""
        for name in (os.path.join(folder, "made"), authority + ".crt"):
            with open(name, encoding="utf-8") as file:
                made += file.read()
        return made


def write(name: str, text: str) -> None:
    with open(name, "w", encoding="utf-8") as file:
        file.write(text)


def check_pull(node: Node, agent: Agent, seed: int) -> None:
    content = random_bytes(300_000, seed)
    digest = node.push_blob("library/app", content)
    assert agent.pull_blob("library/app", digest) == content


def test_the_page_as_it_is_typed(kraken: str) -> None:
    blocks = code_blocks("guides/tls.md", "Use your own CA")[:1] + code_blocks("guides/tls.md", "Enroll agents with a join token")
    make, (tokens,), (start,), (show,) = (block.splitlines() for block in blocks)
    with Secured(kraken, nodes=3) as cluster:
        agent, typist = cluster.agents[0], cluster.typist

        def here(command: str) -> str:
            return re.sub(r"10\.0\.0\.(\d)", lambda address: cluster.nodes[int(address[1]) - 1].host, command)

        for command in make:
            typist.type(here(command))
        cluster.install()
        cluster.start_nodes()
        token = typist.type(tokens).strip()
        os.symlink(agent.config, os.path.join(typist.folder, "agent.yaml"))
        with open(agent.log, "ab") as log:
            words = ["env", *shlex.split(here(start).replace("K1...", token))]
            agent.process = subprocess.Popen(words, cwd=typist.folder, env=typist.environment, stdout=log, stderr=log)
        cluster.wait_ready([agent])
        check_pull(cluster.nodes[1], agent, 1)
        shown = typist.type(show.replace("/var/lib/kraken/agent/tls", cluster.tls(agent)))
        assert "kraken://kraken/agent/" in shown and "127.0.0.1" in shown and "issuer     agents of kraken" in shown, shown

        # Later starts have neither --join nor --token.
        assert agent.stop() == 0
        agent.start()
        cluster.wait_ready([agent])
        check_pull(cluster.nodes[2], agent, 2)
        secret = token.rpartition(".")[2]
        for process in cluster.nodes + cluster.agents:
            assert secret not in process.log_text(), process.name


def test_tokens_are_listed_and_end(kraken: str) -> None:
    with Secured(kraken, agents=3) as cluster:
        cluster.certify_nodes()
        cluster.install()
        for agent in cluster.agents:
            with open(agent.config, encoding="utf-8") as file:
                settings = file.read()
            write(agent.config, settings.replace("agent:\n", f"agent:\n  label: app{agent.index}\n"))
        cluster.start_nodes()
        first, second, third = cluster.agents

        def listed() -> list[tuple[object, ...]]:
            tokens = json.loads(cluster.typist.type("kraken cert token --list -o json"))["tokens"]
            return [(token["id"], token["uses"], token["problem"]) for token in tokens]

        assert "No join tokens" in cluster.typist.type("kraken cert token --list")
        token = cluster.token("--ttl 10m --uses 1")
        number = token.split(".")[2]
        assert listed() == [(number, 1, "")]
        cluster.join(first, token)
        cluster.wait_ready([first])
        assert listed() == [(number, 0, "the token has no uses left")]
        cluster.join(second, token)
        assert second.wait_exit() == 3 and "the token has no uses left" in second.log_text(), second.log_text()

        assert number in cluster.typist.type(f"kraken cert token --revoke {number}")
        assert f"join token {number} not found" in cluster.typist.type(f"kraken cert token --revoke {number}", code=5)
        cluster.join(second, token)
        assert second.wait_exit() == 3 and "unknown join token" in second.log_text(), second.log_text()

        # The name of another host, whose certificate lives.
        with open(first.config, encoding="utf-8") as file:
            settings = file.read()
        write(third.config, settings.replace(first.host, third.host).replace(first.folder, third.folder))
        cluster.join(third, cluster.token("--uses 5"))
        assert third.wait_exit() == 3 and "another host is enrolled as agent app0" in third.log_text(), third.log_text()
        cluster.join(third, cluster.token("--replace"))
        cluster.wait_ready([third])


def test_the_process_list_does_not_show_a_token(kraken: str) -> None:
    token = f"K1.{'a' * 64}.{'b' * 16}.{'c' * 64}"
    with Secured(kraken) as cluster:
        (agent,) = cluster.agents
        with open(agent.config, "a", encoding="utf-8") as file:
            file.write(f"tls: {{dir: {cluster.tls(agent)}}}\n")
        for words in (["--token", token], [f"--token={token}"], ["-token", token]):
            write(agent.log, "")
            agent.start(*words, "--join", cluster.nodes[0].host)
            wait_for(lambda: "agent.not_joined" in agent.log_text(), 30, "the agent has taken the token, and waits for the node")
            with open(f"/proc/{agent.running.pid}/cmdline", encoding="utf-8") as file:
                shown = file.read()
            assert "c" * 64 not in shown and cluster.nodes[0].host in shown, shown
            agent.kill()


def test_only_operators_manage_tokens_without_access_control(kraken: str) -> None:
    with Secured(kraken, agents=0) as cluster:
        cluster.certify_nodes()
        cluster.install()
        cluster.start_nodes()
        cluster.typist.type("kraken cert issue agent --dir pki --label app1")
        as_agent = ssl.create_default_context(cafile=f"{cluster.pki}/ca.crt")
        as_agent.load_cert_chain(f"{cluster.pki}/app1/agent.crt", f"{cluster.pki}/app1/agent.key")
        for tls in (None, as_agent):  # None: what a reverse proxy on the node's host sends
            for method, path in (("POST", ""), ("GET", ""), ("DELETE", "/0")):
                assert cluster.nodes[0].registry(method, f"/join/tokens{path}", tls=tls).status == 403
        assert cluster.token().startswith("K1.")


def test_a_certificate_is_renewed_and_one_that_ended_is_not_the_end(kraken: str) -> None:
    with Secured(kraken) as cluster:
        cluster.certify_nodes()
        cluster.install()
        cluster.start_nodes()
        (agent,) = cluster.agents
        cluster.join(agent, cluster.token())
        cluster.wait_ready([agent])
        assert agent.stop() == 0
        agent.environment = {}
        key, certificate = (os.path.join(cluster.tls(agent), f"agent.{ending}") for ending in ("key", "crt"))
        identity = re.search(r"kraken://\S+/agent/\S+", cluster.typist.type(f"kraken cert show {certificate}"))
        assert identity

        def days_left() -> float:
            return float(agent.metric("tls_cert_expiry_days", cert="server"))

        write(certificate, cluster.sign(key, identity[0], -5 * DAY, 2 * DAY))
        agent.start()
        cluster.wait_ready([agent])
        wait_for(lambda: days_left() > 6.9, 60, "the certificate is renewed, and in use")
        check_pull(cluster.nodes[0], agent, 3)
        assert agent.stop() == 0

        write(certificate, cluster.sign(key, identity[0], -68 * DAY, -61 * DAY))  # beyond enrollment.grace
        agent.start()
        wait_for(lambda: "certificate has expired; start it with a new join token in KRAKEN_TOKEN" in agent.log_text(), 60, "the log says what to do")
        assert agent.stop() == 0
        cluster.join(agent, cluster.token())
        cluster.wait_ready([agent])
        assert days_left() > 6.9


def test_the_shared_secret_is_enough(kraken: str) -> None:
    with Secured(kraken, agents=2) as cluster:
        cluster.certify_nodes()
        cluster.install()
        for process in cluster.nodes + cluster.agents:
            process.environment = {"ENABLE_AUTH": "true", "AUTH_SECRET": SHARED}
        with open(cluster.nodes[0].config, "a", encoding="utf-8") as file:  # ENABLE_AUTH also means logins
            file.write("access: {rules: [{repositories: ['**'], to: [anyone], may: [pull, push]}]}\n")
        cluster.start_nodes()
        agent, other = cluster.agents
        agent.start()
        cluster.wait_ready([agent])
        check_pull(cluster.nodes[0], agent, 4)
        for secret, told in (
            ("another-one-that-is-long", "the shared secret (AUTH_SECRET) is wrong or is not set"),
            ("your-secret-key", "publicly documented"),
            ("short", "has 5 characters, but ENABLE_AUTH requires"),
        ):
            other.environment["AUTH_SECRET"] = secret
            other.start()
            assert other.wait_exit() == 3 and told in other.log_text(), (secret, other.log_text())
        found = subprocess.run(["grep", "-rl", "--exclude-dir=typed", SHARED, cluster.folder], capture_output=True, text=True, check=False)
        assert found.returncode == 1, found.stdout


class Stranger(http.server.BaseHTTPRequestHandler):
    """A node of another cluster, as far as whoever joins sees it."""

    authority = ""
    told: ClassVar[list[bytes]] = []

    def do_GET(self) -> None:
        body = json.dumps({"authority": self.authority}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        Stranger.told.append(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_error(403)

    def log_message(self, format: str, *args: object) -> None:
        pass


def test_a_secret_is_told_to_the_right_cluster_alone(kraken: str) -> None:
    with Secured(kraken) as cluster:
        cluster.certify_nodes()
        cluster.install()
        cluster.start_nodes()
        host = f"{cluster.subnet.prefix}.200"
        cluster.typist.type("kraken cert ca --dir elsewhere")
        cluster.typist.type(f"kraken cert issue node --dir elsewhere --label a --host {host}")
        elsewhere = os.path.join(cluster.typist.folder, "elsewhere")
        with open(os.path.join(elsewhere, "ca.crt"), encoding="utf-8") as file:
            Stranger.authority = file.read()
        server = MockServer((host, 0), Stranger)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{elsewhere}/a/node.crt", f"{elsewhere}/a/node.key")
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            (agent,) = cluster.agents
            token = cluster.token()
            agent.environment = {"KRAKEN_JOIN": f"{host}:{server.server_port}", "KRAKEN_TOKEN": token}
            agent.start()
            assert agent.wait_exit() == 3 and "is not in the cluster that issued the token, so the token was not sent" in agent.log_text(), agent.log_text()
            assert not Stranger.told
            # One that shows the right authority is not of it.
            with open(os.path.join(cluster.pki, "ca.crt"), encoding="utf-8") as file:
                Stranger.authority = file.read()
            agent.start()
            assert agent.wait_exit() == 3 and "cannot verify the certificate of" in agent.log_text(), agent.log_text()
            assert not Stranger.told
            # Nor is one that appends its own CA to the right one.
            with open(os.path.join(elsewhere, "ca.crt"), encoding="utf-8") as file:
                Stranger.authority += file.read()
            agent.start()
            assert agent.wait_exit() == 3 and "2 CA certificates" in agent.log_text(), agent.log_text()
            assert not Stranger.told
            # Who knows no shared secret is told none either.
            with open(os.path.join(elsewhere, "ca.crt"), encoding="utf-8") as file:
                Stranger.authority = file.read()
            agent.environment = {"KRAKEN_JOIN": f"{host}:{server.server_port}", "ENABLE_AUTH": "true", "AUTH_SECRET": SHARED}
            agent.start()
            assert agent.wait_exit() == 3, agent.log_text()
            assert Stranger.told and SHARED.encode() not in b"".join(Stranger.told)
        finally:
            server.shutdown()


def test_the_authority_for_agents_makes_nobody_else(kraken: str) -> None:
    with Secured(kraken) as cluster:
        cluster.certify_nodes()
        cluster.typist.type("kraken cert issue client --dir pki --label ci")
        cluster.install()
        cluster.start_nodes()
        (node,) = cluster.nodes
        key = os.path.join(cluster.pki, "ci", "client.key")

        def status(identity: str) -> int:
            """Of a write on a port that wants a certificate."""
            shown = os.path.join(cluster.folder, "shown.crt")
            write(shown, cluster.sign(key, identity, -60, DAY))
            context = ssl.create_default_context(cafile=os.path.join(cluster.pki, "ca.crt"))
            context.load_cert_chain(shown, key)
            return node.origin("POST", f"/namespace/r/blobs/sha256:{'0' * 64}/uploads", tls=context).status

        assert status("kraken://kraken/agent/app1") == 200
        for identity in ("kraken://kraken/node/origin0", "kraken://kraken/client/ci", "kraken://other/agent/app1", "https://nobody"):
            assert status(identity) == 403, identity
