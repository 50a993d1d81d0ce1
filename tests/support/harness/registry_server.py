"""Debian's docker-registry for tests, with TLS by an authority of the test's own, and with logins.

authority = Authority(folder)
tokens = TokenServer(authority, "127.64.1.203", "kraken", "password")
with Registry(docker_registry(folder), folder, "127.64.1.202", authority, tokens.auth()) as registry: ...
"""

import base64
import http.server
import json
import os
import shutil
import ssl
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Sequence
from typing import Self

from tests.support.harness.mock_server import MockServer
from tests.support.harness.prerequisites import require_program
from tests.support.harness.waiting import wait_for


def docker_registry(folder: str) -> str:
    """Returns the path of Debian's docker-registry. The package is extracted, because installing it starts a service."""
    if installed := shutil.which("docker-registry"):
        return installed
    download = ["apt-get", "download", "-qq", "docker-registry"]
    if subprocess.run(download, cwd=folder, check=False).returncode != 0:  # nobody has asked yet what there is
        subprocess.run(["apt-get", "update", "-qq"], check=True)
        subprocess.run(download, cwd=folder, check=True)
    package = next(name for name in os.listdir(folder) if name.endswith(".deb"))
    subprocess.run(["dpkg", "-x", os.path.join(folder, package), folder], check=True)
    return os.path.join(folder, "usr/bin/docker-registry")


def openssl(*words: str, text=None) -> bytes:
    return subprocess.run([require_program("openssl"), *words], input=text, check=True, capture_output=True).stdout


class Authority:
    """A certificate authority for IP addresses. `ca` is the path of its certificate."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.ca, self.key = f"{folder}/ca.crt", f"{folder}/ca.key"
        openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", self.key, "-out", self.ca, "-subj", "/CN=test", "-days", "2")

    def certificate(self, host: str) -> tuple[str, str]:
        """The files of a certificate and its key."""
        path = f"{self.folder}/{host}"
        with open(path + ".ext", "w", encoding="ascii") as extensions:
            extensions.write(f"subjectAltName=IP:{host}")
        openssl("req", "-newkey", "rsa:2048", "-nodes", "-keyout", path + ".key", "-out", path + ".csr", "-subj", f"/CN={host}")
        openssl(
            "x509",
            "-req",
            "-in",
            path + ".csr",
            "-CA",
            self.ca,
            "-CAkey",
            self.key,
            "-CAcreateserial",
            "-days",
            "2",
            "-extfile",
            path + ".ext",
            "-out",
            path + ".crt",
        )
        return path + ".crt", path + ".key"


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class TokenServer:
    """A registry token server for one user. `asked` records the requested scopes."""

    def __init__(self, authority: Authority, host: str, username: str, password: str) -> None:
        self.authority, self.host = authority, host
        self.certificate, self.key = authority.certificate(host)
        self.login = "Basic " + base64.b64encode(f"{username}:{password}".encode()).decode()
        self.asked: list[str] = []
        self.lasts = 300
        server = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *args: object) -> None:
                pass

            def do_GET(self) -> None:
                server.answer(self)

        self.server = MockServer((host, 5001), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, self.key)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def auth(self) -> str:
        """For docker-registry's configuration."""
        return f"{{token: {{realm: 'https://{self.host}:5001/token', service: test, issuer: test, rootcertbundle: '{self.authority.ca}'}}}}"

    def token(self, scopes: Sequence[str]) -> str:
        now = int(time.time())
        access = [dict(zip(("type", "name", "actions"), (kind, name, actions.split(",")))) for kind, name, actions in (scope.split(":") for scope in scopes)]
        with open(self.certificate, encoding="ascii") as file:
            chain = [ssl.PEM_cert_to_DER_cert(file.read())]
        header = {"typ": "JWT", "alg": "RS256", "x5c": [base64.b64encode(one).decode() for one in chain]}
        claims = {"iss": "test", "aud": "test", "sub": "", "jti": str(now), "iat": now, "nbf": now - 60, "exp": now + self.lasts, "access": access}
        signed = ".".join(encoded(json.dumps(part).encode()) for part in (header, claims))
        return f"{signed}.{encoded(openssl('dgst', '-sha256', '-sign', self.key, text=signed.encode()))}"

    def answer(self, exchange: http.server.BaseHTTPRequestHandler) -> None:
        scopes = urllib.parse.parse_qs(urllib.parse.urlsplit(exchange.path).query).get("scope", [])
        is_known = exchange.headers["Authorization"] == self.login
        if is_known:
            self.asked += scopes
        body = json.dumps({"token": self.token(scopes), "expires_in": self.lasts} if is_known else {"details": "who are you?"}).encode()
        exchange.send_response(200 if is_known else 401)
        exchange.send_header("Content-Length", str(len(body)))
        exchange.end_headers()
        exchange.wfile.write(body)

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()


class Registry:
    """`program`, a docker-registry, on port 5000 of the host. `auth`: what its configuration has under that name."""

    def __init__(self, program: str, folder: str, host: str, authority: Authority, auth: str) -> None:
        self.root = f"{folder}/{host}-data"
        self.config = f"{folder}/{host}.yml"
        self.program = program
        self.log = f"{folder}/{host}.log"
        certificate, key = authority.certificate(host)
        with open(self.config, "w", encoding="utf-8") as file:
            file.write(
                f"version: 0.1\nlog: {{level: info}}\nstorage: {{filesystem: {{rootdirectory: {self.root}}}}}\n"
                f"http: {{addr: '{host}:5000', tls: {{certificate: {certificate}, key: {key}}}}}\nauth: {auth}\n"
            )

    def tag(self, repository: str, tag: str) -> str | None:
        """The tag's digest, or None."""
        path = f"{self.root}/docker/registry/v2/repositories/{repository}/_manifests/tags/{tag}/current/link"
        if not os.path.exists(path):
            return None
        with open(path, encoding="ascii") as file:
            return file.read()

    def log_text(self) -> str:
        with open(self.log, encoding="utf-8") as file:
            return file.read()

    def __enter__(self) -> Self:
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([self.program, "serve", self.config], stdout=log, stderr=log)
        wait_for(lambda: "listening on" in self.log_text() or self.process.poll() is not None, 30, "docker-registry listens")
        assert self.process.poll() is None, self.log_text()
        return self

    def __exit__(self, *what: object) -> None:
        self.process.kill()
        self.process.wait()
