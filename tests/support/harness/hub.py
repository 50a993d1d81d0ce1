"""A Hugging Face hub and its CDN in this process, and the real client from PyPI."""

import fcntl
import hashlib
import http.server
import json
import re
import subprocess
import sys
import threading
import time
from collections import Counter
from pathlib import Path
from urllib.parse import parse_qs, quote, unquote, urlsplit

from tests.support.harness.mock_server import MockServer
from tests.support.harness.paths import ROOT

CLIENTS = ("2.9.0", "0.36.2")
TOKEN = "hf_theClustersOwnToken"
PORT, CDN_PORT = 8080, 8081
LFS_SUFFIXES = (".safetensors", ".bin", ".parquet")

Response = tuple[int, dict[str, str], bytes]


def install_client(version: str, package: str = "huggingface_hub") -> Path:
    """Returns the directory for PYTHONPATH."""
    directory = ROOT / "build/python" / f"{package}-{version}"
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "complete").exists():
            subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--target", directory, f"{package}=={version}"], check=True)
            (directory / "complete").touch()
    return directory


def start_client(code: str, endpoint: str, home: Path, version: str = CLIENTS[0], **variables: str) -> subprocess.Popen[str]:
    """Runs Python code with the client as `hf`, and with its default timeouts."""
    environment = {"PYTHONPATH": str(install_client(version)), "HF_ENDPOINT": endpoint, "HF_HOME": str(home), **variables}
    environment |= {f"HF_HUB_DISABLE_{feature}": "1" for feature in ("PROGRESS_BARS", "TELEMETRY", "UPDATE_CHECK")}
    command = [sys.executable, "-S", "-c", f"import huggingface_hub as hf\n{code}"]
    return subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def tree_entry(path: str, content: bytes) -> dict[str, object]:
    entry = {"type": "file", "path": path, "size": len(content), "oid": hashlib.sha1(b"blob %d\0" % len(content) + content).hexdigest()}
    if path.endswith(LFS_SUFFIXES):
        entry["lfs"] = {"oid": hashlib.sha256(content).hexdigest(), "size": len(content), "pointerSize": 134}
    return entry


class Hub:
    """As the real one, it redirects other spellings of an ID, pages its trees, and sends LFS files from a CDN. Each signed URL works once."""

    def __init__(self, host: str) -> None:
        self.host, self.address = host, f"http://{host}:{PORT}"
        self.revisions: dict[str, dict[str, str]] = {}  # commits, by ID and revision
        self.files: dict[str, dict[str, bytes]] = {}  # by commit
        self.trees: dict[str, list[dict[str, object]]] = {}
        self.aliases: dict[str, str] = {}
        self.gated: dict[str, str] = {}  # the token that an ID requires
        self.wrong: set[str] = set()  # paths that are sent with a wrong first and last byte
        self.cut: set[str] = set()  # paths whose next download breaks halfway
        self.held: dict[str, threading.Event] = {}  # paths whose second half waits
        self.is_down = False
        self.revision_headers: dict[str, dict[str, str]] = {}  # by ID
        self.urls_expire = True  # after one use
        self.page_size = 3
        self.response_bytes_max = 1 << 40
        self.requests: Counter[str] = Counter()  # by ID
        self.sent: Counter[tuple[str, str]] = Counter()  # bytes, by ID and path
        self.tokens: set[tuple[int, str]] = set()  # with the port that saw each
        self._signed: dict[str, tuple[str, str, str]] = {}
        hub = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def log_message(self, *args: object) -> None:
                pass

            def do_GET(self) -> None:
                hub.serve(self)

            do_HEAD = do_GET

        self._servers = [MockServer((host, port), Handler) for port in (PORT, CDN_PORT)]
        for server in self._servers:
            threading.Thread(target=server.serve_forever, daemon=True).start()

    def close(self) -> None:
        for server in self._servers:
            server.shutdown()
            server.server_close()

    def backend(self, **settings: str) -> dict[str, object]:
        """The entry of `backends` for `hf/`."""
        return {"namespace": "^hf/", "backend": {"huggingface": {"address": self.address, "strip_prefix": "hf/", **settings}}}

    def publish(self, name: str, files: dict[str, bytes], revision: str = "main") -> str:
        tree = [tree_entry(path, content) for path, content in files.items()]
        commit = hashlib.sha1(json.dumps([name, tree]).encode()).hexdigest()
        self.files[commit], self.trees[commit] = files, [{"type": "directory", "path": "nested", "oid": "0" * 40}, *tree]
        self.revisions.setdefault(name, {}).update({revision: commit, commit: commit})
        self.aliases[name.lower()] = name
        return commit

    def serve(self, exchange: http.server.BaseHTTPRequestHandler) -> None:
        token = exchange.headers.get("Authorization", "").removeprefix("Bearer ")
        if token:
            self.tokens.add((exchange.connection.getsockname()[1], token))
        if self.is_down:
            exchange.close_connection = True
        elif exchange.path in self._signed:
            self._send_file(exchange, *(self._signed.pop(exchange.path) if self.urls_expire else self._signed[exchange.path]))
        elif response := self._route(exchange, token):
            self._send_headers(exchange, *response)
            exchange.wfile.write(b"" if exchange.command == "HEAD" else response[2])

    def _route(self, exchange: http.server.BaseHTTPRequestHandler, token: str) -> Response | None:
        url = urlsplit(exchange.path)
        found = re.fullmatch(r"(?:/api/models|/api)?/(.+?)/(revision|tree|resolve)/([^/]+)/?(.*)", url.path)
        if url.path == "/api/organizations/acme/overview":
            return 200, {}, b'{"name": "acme", "trustedKernelPublisher": true}'
        if not found:
            return 404, {}, b""
        name, verb, revision, path = map(unquote, found.groups())
        self.requests[name] += 1
        if name not in self.revisions:
            if name.lower() in self.aliases:
                return 307, {"Location": exchange.path.replace(name, self.aliases[name.lower()], 1)}, b""
            return (404, {"X-Error-Code": "RepoNotFound"}, b"") if token else (401, {}, b"")
        commit = self.revisions[name].get(revision)
        if commit is None:
            return 404, {"X-Error-Code": "RevisionNotFound"}, b""
        if verb == "revision":
            info = {"id": name.removeprefix("datasets/").removeprefix("kernels/"), "sha": commit, "pipeline_tag": "fill-mask", "likes": 7}
            return 200, self.revision_headers.get(name, {}), json.dumps(info).encode()
        if verb == "tree":
            first = int(parse_qs(url.query).get("cursor", ["0"])[0])
            end = first + self.page_size
            link = {"Link": f'<{self.address}{url.path}?recursive=true&cursor={end}>; rel="next"'} if end < len(self.trees[commit]) else {}
            return 200, link, json.dumps(self.trees[commit][first:end]).encode()
        if self.gated.get(name, token) != token:
            return 403, {"X-Error-Code": "GatedRepo"}, f"{token} is not authorized".encode()
        if path.endswith(LFS_SUFFIXES):
            signed = f"/{quote(path)}?signature={time.monotonic_ns()}"
            self._signed[signed] = name, commit, path
            return 302, {"Location": f"http://{self.host}:{CDN_PORT}{signed}"}, b""
        self._send_file(exchange, name, commit, path)
        return None

    def _send_file(self, exchange: http.server.BaseHTTPRequestHandler, name: str, commit: str, path: str) -> None:
        content, headers = self.files[commit][path], {}
        if path in self.wrong:
            content = bytes([content[0] ^ 1]) + content[1:-1] + bytes([content[-1] ^ 1])
        if part := re.fullmatch(r"bytes=(\d+)-(\d*)", exchange.headers.get("Range", "")):
            first, last = int(part[1]), int(part[2] or len(content) - 1)
            content, headers = content[first : last + 1], {"Content-Range": f"bytes {first}-{last}/{len(content)}"}
        if len(content) > self.response_bytes_max:
            self._send_headers(exchange, 400, {}, b"")
            return
        self._send_headers(exchange, 206 if part else 200, headers, content)
        half = len(content) // 2
        self._send_counted(exchange, (name, path), content[:half])
        if not part and path in self.cut:
            self.cut.remove(path)
            exchange.close_connection = True
            return
        if not part and path in self.held:
            self.held[path].wait(120)
        self._send_counted(exchange, (name, path), content[half:])

    def _send_counted(self, exchange: http.server.BaseHTTPRequestHandler, file: tuple[str, str], content: bytes) -> None:
        """In parts, because a node may close the connection early and continue with ranges."""
        for at in range(0, len(content), 1 << 16):
            part = content[at : at + (1 << 16)]
            self.sent[file] += len(part)
            exchange.wfile.write(part)

    @staticmethod
    def _send_headers(exchange: http.server.BaseHTTPRequestHandler, status: int, headers: dict[str, str], body: bytes) -> None:
        exchange.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            exchange.send_header(name, value)
        exchange.end_headers()
