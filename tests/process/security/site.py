"""A small production cluster, with the operations that the security tests share."""

import base64
import http.client
import json
import signal
import ssl
import subprocess
import time
from pathlib import Path
from typing import Any

from tests.support.harness import Answer, Connection, LockedSubnet, Process, Production, wait_for
from tests.support.harness.subnet import client_address


def from_address(address: str) -> dict[str, str]:
    """Headers that make a request count as one from that address."""
    return {"X-Forwarded-For": address}


REMOTE = from_address("192.0.2.1")


def openssl(*arguments: str, stdin: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *arguments], input=stdin, capture_output=True, check=True).stdout


def send(connection: http.client.HTTPConnection, method: str, target: str, headers: dict[str, str] | None = None) -> Answer:
    connection.request(method, target, headers=headers or {})
    response = connection.getresponse()
    return Answer(response.status, response.headers, response.read())


class Issuer:
    """Signs JWTs with a new key."""

    def __init__(self, name: str, directory: str) -> None:
        self.name, self.key, self.jwks = name, f"{directory}/issuer.key", Path(directory, "issuer.jwks")
        openssl("genrsa", "-out", self.key, "2048")
        modulus = bytes.fromhex(openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().split("=")[1])
        self.jwks.write_text(json.dumps({"keys": [{"kty": "RSA", "e": "AQAB", "n": self._encode(modulus)}]}))

    @staticmethod
    def _encode(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    def sign(self, **claims: Any) -> str:
        parts = {"alg": "RS256"}, {"iss": self.name, "aud": "registry", "sub": "job", "exp": time.time() + 3600, **claims}
        text = ".".join(self._encode(json.dumps(part).encode()) for part in parts)
        return f"{text}.{self._encode(openssl('dgst', '-sha256', '-sign', self.key, stdin=text.encode()))}"


class Site(Production):
    """The second agent has `agent.access: user`. The test's own address is a trusted proxy."""

    def __init__(self, kraken: str, nodes: int = 1, agents: int = 1, **settings: Any) -> None:
        subnet = LockedSubnet()
        common = {"http": {"trusted_proxies": [client_address(f"{subnet.prefix}.1")], "buffered_bytes": "8MB"}}
        agent_yaml = "".join(f"{key}: {json.dumps(value)}\n" for key, value in common.items())
        super().__init__(kraken, nodes=nodes, agents=agents, settings={"raft": {"shards": 4}, **common, **settings}, agent_yaml=agent_yaml, subnet=subnet)
        self.node = self.nodes[0]

    def agent_section(self, agent: Process) -> str:
        return f"{super().agent_section(agent)}  trusted_networks: [198.51.100.0/24]\n  access: {'user' if agent.index == 1 else 'host'}\n"

    def must(self, *arguments: str) -> str:
        return self._run_checked(*arguments)

    def cli(self, *arguments: str, stdin: str = "", **environment: str) -> subprocess.CompletedProcess[str]:
        """Runs a command in exactly this environment, or by default as the administrator."""
        environment = environment or {"KRAKEN_HOST": self.node.host, **self.cli_environment}
        return self.run_command(arguments, environment, input=stdin, capture_output=True, timeout=60)

    def tls_dir(self, process: Process) -> str:
        return f"{process.folder}/tls" if process.role == "agent" else self._certify_node(process)

    def context_of(self, process: Process) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.ca)
        context.load_cert_chain(*(f"{self.tls_dir(process)}/{process.role}.{suffix}" for suffix in ("crt", "key")))
        return context

    def connect(self, tls: ssl.SSLContext, port: int = 15000, process: Process | None = None, source: str | None = None) -> Connection:
        """A connection that never reconnects."""
        connection = Connection((process or self.node).host, port, tls, timeout=60, source=source)
        connection.connect()
        connection.auto_open = 0
        self.cleanup.callback(connection.close)
        return connection

    def get(self, target: str, headers: dict[str, str] | None = None, tls: ssl.SSLContext | None = None) -> Answer:
        """A registry request to the first node, by default without a certificate."""
        return self.node.registry("GET", target, headers=headers, tls=tls or self.no_certificate)

    def configure(self, section: str, node: Process | None = None, **values: Any) -> None:
        """Changes a section of a node's file, by default the first's, and has a running node reload it."""
        node = node or self.node
        lines = Path(node.config).read_text().splitlines()
        (index,) = (i for i, line in enumerate(lines) if line.startswith(f"{section}: "))
        lines[index] = f"{section}: {json.dumps(json.loads(lines[index].partition(': ')[2]) | values)}"
        Path(node.config).write_text("\n".join(lines) + "\n")
        if node.alive():
            self.reload(node)

    @staticmethod
    def reload(process: Process) -> None:
        def signal_and_wait() -> None:
            before = process.log_text().count("config.reloaded")
            process.running.send_signal(signal.SIGHUP)
            wait_for(lambda: process.log_text().count("config.reloaded") > before, 20, "the reload")

        signal_and_wait()
        signal_and_wait()  # certificates and users are read after the first log line

    def restart(self, process: Process) -> None:
        process.stop()
        self.wait_ready([process.start()])

    def problems(self) -> set[str]:
        return {problem["code"] for problem in self.node.status()["problems"]}
