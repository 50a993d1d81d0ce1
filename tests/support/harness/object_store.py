"""An S3 service in this process that does what it is told: it stops at a named step, cuts a body, is away, or stalls.

store = ObjectStore("127.64.1.200")
held = store.hold("PUT", "current/link", Step.DONE)
...                     # whatever makes a node write a tag
held.wait()             # the object is there, and the node has no answer yet
held.release()
"""

import contextlib
import enum
import http.server
import threading
import urllib.parse
from typing import Self
from xml.sax.saxutils import escape

from tests.support.harness.mock_server import MockServer
from tests.support.harness.waiting import SLACK

PORT = 14000
BUCKET = "kraken"


class Step(enum.Enum):
    BEGIN = "nothing of the request was looked at"
    HALF = "half of its body has come"
    DONE = "it was carried out, and is not answered"


class Held:
    """Blocks the first request that reaches `step` until release()."""

    def __init__(self, method: str, fragment: str, step: Step) -> None:
        self.method, self.fragment, self.step = method, fragment, step
        self.client: tuple[str, int] | None = None  # address and port of who asked
        self.came, self.may_go = threading.Event(), threading.Event()

    def wait(self) -> Self:
        assert self.came.wait(60 * SLACK), f"no {self.method} of {self.fragment} came to: {self.step.value}"
        return self

    def release(self) -> None:
        self.may_go.set()


class ObjectStore:
    """`objects` by key, as (bytes, metadata); `puts` are (key, bytes) in the order in which they were carried out."""

    def __init__(self, host: str) -> None:
        self.host = host
        self.objects: dict[str, tuple[bytes, dict[str, str]]] = {}
        self.puts: list[tuple[str, bytes]] = []
        self.status: int | None = None  # what every request is answered
        self.refused = 0  # requests that were
        self.cuts: dict[str, float] = {}  # part of a key: which part of its next body is read before the connection ends
        self.requests: list[str] = []
        self.held: list[Held] = []
        self.lock = threading.Lock()
        store = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *args: object) -> None:
                pass

            def handle_one_request(self) -> None:
                with contextlib.suppress(OSError):
                    return super().handle_one_request()
                self.close_connection = True

            def do_GET(self) -> None:
                store.answer(self)

            do_HEAD = do_PUT = do_DELETE = do_GET

        self.server = MockServer((host, PORT), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self) -> None:
        for held in self.held:
            held.release()
        self.server.shutdown()
        self.server.server_close()

    def backend(self) -> str:
        """The `backend` value for a node's configuration."""
        return (
            f"{{s3: {{endpoint: '{self.host}:{PORT}', bucket: {BUCKET}, region: eu-central-1, disable_ssl: true, "
            "aws_access_key_id: key, aws_secret_access_key: secret}}"
        )

    def hold(self, method: str, fragment: str, step: Step) -> Held:
        self.held.append(Held(method, fragment, step))
        return self.held[-1]

    def tag(self, repository: str, tag: str) -> str | None:
        """The tag's digest, or None."""
        found = self.objects.get(f"docker/registry/v2/repositories/{repository}/_manifests/tags/{tag}/current/link")
        return found[0].decode() if found else None

    def blob(self, digest: str) -> bytes | None:
        found = self.objects.get(blob_key(digest))
        return found[0] if found else None

    def stop_at(self, exchange: http.server.BaseHTTPRequestHandler, key: str, step: Step) -> None:
        for held in self.held:
            if not held.came.is_set() and (held.method, held.step) == (exchange.command, step) and held.fragment in key:
                held.client = exchange.client_address
                held.came.set()
                held.may_go.wait()

    def read_body(self, exchange: http.server.BaseHTTPRequestHandler, key: str) -> bytes | None:
        """Returns None if the connection was cut."""
        length = int(exchange.headers.get("Content-Length") or 0)
        with self.lock:
            part = next((name for name in self.cuts if exchange.command == "PUT" and name in key), None)
            cut = self.cuts.pop(part) if part else None
        if cut is not None:
            exchange.rfile.read(int(length * cut))
            exchange.close_connection = True
            return None
        body = exchange.rfile.read(length // 2)
        self.stop_at(exchange, key, Step.HALF)
        return body + exchange.rfile.read(length - len(body))

    def answer(self, exchange: http.server.BaseHTTPRequestHandler) -> None:
        path, _, query = exchange.path.partition("?")
        key = urllib.parse.unquote(path).removeprefix(f"/{BUCKET}").removeprefix("/")
        self.requests.append(f"{exchange.command} {key}")
        self.stop_at(exchange, key, Step.BEGIN)
        if self.status:
            self.refused += 1
            exchange.close_connection = True  # the body is not read
            return self.reply(exchange, self.status)
        body = self.read_body(exchange, key)
        if body is None:
            return None
        if exchange.command == "PUT":
            with self.lock:
                self.objects[key] = (body, {name: value for name, value in exchange.headers.items() if name.lower().startswith("x-amz-meta-")})
                self.puts.append((key, body))
        found = None
        if exchange.command == "DELETE":
            self.objects.pop(key, None)
        elif exchange.command != "PUT":
            found = self.objects.get(key) if key else (self.listed(urllib.parse.parse_qs(query)), {})
            if found is None:
                return self.reply(exchange, 404)
        self.stop_at(exchange, key, Step.DONE)
        return self.reply(exchange, 200, *(found or ()))

    def listed(self, query: dict[str, list[str]]) -> bytes:
        prefix, after = query.get("prefix", [""])[0], query.get("continuation-token", [""])[0]
        page = sorted((key, len(body)) for key, (body, _) in self.objects.copy().items() if key.startswith(prefix) and key > after)[:1000]
        lines = "".join(f"<Contents><Key>{escape(key)}</Key><Size>{size}</Size></Contents>" for key, size in page)
        more = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{escape(page[-1][0])}</NextContinuationToken>" if len(page) == 1000 else ""
        return f"<ListBucketResult>{lines}{more}</ListBucketResult>".encode()

    @staticmethod
    def reply(exchange: http.server.BaseHTTPRequestHandler, status: int, body: bytes = b"", headers: dict[str, str] | None = None) -> None:
        exchange.send_response(status)
        for name, value in (headers or {}).items():
            exchange.send_header(name, value)
        exchange.send_header("Content-Length", str(len(body)))
        exchange.end_headers()
        if exchange.command != "HEAD":
            exchange.wfile.write(body)


def blob_key(digest: str) -> str:
    plain = digest.removeprefix("sha256:")
    return f"docker/registry/v2/blobs/sha256/{plain[:2]}/{plain}/data"
