"""An upstream registry in this process, which can be told to fail: one image under many tags, plain or with TLS."""

import base64
import http.server
import json
import re
import ssl
import subprocess
import threading
import time
from collections.abc import Sequence

from tests.support.harness.images import OCI_MANIFEST, digest_of
from tests.support.harness.mock_server import MockServer
from tests.support.harness.prerequisites import require_program

FAULTS = ("limited", "silent", "slow", "login", "deleted", "error_page", "cut", "other_bytes")


def certificate(folder: str, name: str, host: str, days: int) -> str:
    """Writes a self-signed certificate and its key to one file. With 0 days it is already expired."""
    path = f"{folder}/{name}.pem"
    with open(path + ".ext", "w", encoding="ascii") as extensions:
        extensions.write(f"subjectAltName=IP:{host}")
    asked = [
        require_program("openssl"),
        "req",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-nodes",
        "-keyout",
        path + ".key",
        "-out",
        path + ".csr",
        "-subj",
        f"/CN={name}",
    ]
    signed = [
        require_program("openssl"),
        "x509",
        "-req",
        "-in",
        path + ".csr",
        "-signkey",
        path + ".key",
        "-days",
        str(days),
        "-extfile",
        path + ".ext",
        "-out",
        path + ".crt",
    ]
    for words in (asked, signed):
        subprocess.run(words, check=True, capture_output=True)
    with open(path, "w", encoding="ascii") as both:
        for part in (path + ".crt", path + ".key"):
            with open(part, encoding="ascii") as file:
                both.write(file.read())
    return path


class Upstream:
    """Serves `blobs` and `tags`. Set `fault` to one of FAULTS to make every request fail that way."""

    def __init__(self, host: str, port: int, pem: str | None = None) -> None:
        self.fault: str | None = None
        self.rate: int | None = None  # bytes per second of a blob
        self.blobs: dict[str, bytes] = {}
        self.tags: dict[str, str] = {}
        self.referrers: dict[str, list[dict[str, object]]] | None = None  # by subject; if set, tags are listed too
        self.requests: list[str] = []  # their paths
        self.arrivals: list[tuple[float, str]] = []  # the same, each with its monotonic time
        self.refusals: dict[str, int] = {}  # a status for the paths that contain the key
        self.headers: dict[str, str] = {}  # added to every response
        self.password: str | None = None  # USER:PASSWORD that every request needs
        self.is_closed = False
        self.failed_logins = 0
        self.blob_reads = 0
        self.bytes_sent = 0
        self.whole_reads: list[str] = []  # the digests of blobs requested without a range
        self.range_bytes = 0  # requested in ranges with an end
        self.resumed_at: list[int] = []  # where open-ended ranges began
        self.second_halves = threading.Event()  # while it is clear, responses of over 1000 bytes stop in the middle of the blob
        self.second_halves.set()
        upstream = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *args: object) -> None:
                pass

            def do_HEAD(self) -> None:
                upstream.answer(self, with_body=False)

            def do_GET(self) -> None:
                upstream.answer(self, with_body=True)

        self.server = MockServer((host, port), Handler)
        if pem is not None:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(pem)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.is_closed = True
        self.second_halves.set()
        self.server.shutdown()
        self.server.server_close()

    def put(self, content: bytes) -> str:
        digest = digest_of(content)
        self.blobs[digest] = content
        return digest

    def image(self, tag: str, layers: Sequence[bytes], padding: int = 0, config: bytes = b"{}") -> str:
        """A manifest of these layers under the tag; its digest."""
        describe = lambda kind, blob: {"mediaType": kind, "digest": self.put(blob), "size": len(blob)}
        manifest = {
            "schemaVersion": 2,
            "mediaType": OCI_MANIFEST,
            "config": describe("application/vnd.oci.image.config.v1+json", config),
            "layers": [describe("application/vnd.oci.image.layer.v1.tar", layer) for layer in layers],
            "annotations": {"padding": "x" * padding, "tag": tag},
        }
        self.tags[tag] = self.put(json.dumps(manifest).encode())
        return self.tags[tag]

    def answer(self, exchange: http.server.BaseHTTPRequestHandler, with_body: bool) -> None:
        if self.is_closed:  # a connection that was kept alive
            exchange.close_connection = True
            return None
        reference = exchange.path.rsplit("/", 1)[1]
        is_blob = "/blobs/" in exchange.path
        fault = self.fault
        self.requests.append(exchange.path)
        self.arrivals.append((time.monotonic(), exchange.path))
        for part, status in list(self.refusals.items()):
            if part in exchange.path:
                return self.reply(exchange, status, b"", {"WWW-Authenticate": 'Basic realm="upstream"'}, with_body)
        if self.password and exchange.headers["Authorization"] != "Basic " + base64.b64encode(self.password.encode()).decode():
            self.failed_logins += "Authorization" in exchange.headers
            fault = "login"
        if fault == "silent":
            time.sleep(20)
        if fault == "limited":
            return self.reply(exchange, 429, b'{"errors":[{"code":"TOOMANYREQUESTS","message":"slow down"}]}', {}, with_body)
        if fault == "login":
            return self.reply(
                exchange, 401, b'{"errors":[{"code":"UNAUTHORIZED","message":"who are you"}]}', {"WWW-Authenticate": 'Basic realm="upstream"'}, with_body
            )
        if fault == "error_page":
            return self.reply(exchange, 200, b"<html>the database is away</html>", {"Content-Type": "text/html"}, with_body)
        if exchange.path == "/v2/":
            return self.reply(exchange, 200, b"{}", {}, with_body)
        if self.referrers is not None and reference.startswith("list"):
            return self.reply(exchange, 200, json.dumps({"tags": sorted(self.tags)}).encode(), {}, with_body)
        if self.referrers is not None and "/referrers/" in exchange.path:
            index = {"schemaVersion": 2, "manifests": self.referrers.get(reference, [])}
            return self.reply(exchange, 200, json.dumps(index).encode(), {}, with_body)
        digest = reference if reference.startswith("sha256:") else self.tags.get(reference, "")
        content = self.blobs.get(digest)
        if content is None or fault == "deleted":
            return self.reply(exchange, 404, b'{"errors":[{"code":"MANIFEST_UNKNOWN","message":"no such manifest"}]}', {}, with_body)
        if fault == "other_bytes" and with_body:
            content = bytes(reversed(content))
        kind = "application/octet-stream" if is_blob else OCI_MANIFEST
        self.blob_reads += 1 if is_blob and with_body else 0
        headers = {"Content-Type": kind, "Docker-Content-Digest": digest}
        first, middle = 0, len(content) / 2
        if ranged := re.fullmatch(r"bytes=(\d+)-(\d*)", exchange.headers.get("Range", "") if is_blob and not fault else ""):
            first, last = int(ranged[1]), int(ranged[2] or len(content) - 1)
            self.resumed_at += [] if ranged[2] else [first]
            headers["Content-Range"] = f"bytes {first}-{last}/{len(content)}"
            content = content[first : last + 1]
            self.range_bytes += len(content) if ranged[2] else 0
        elif is_blob and with_body:
            self.whole_reads.append(digest)
        return self.reply(exchange, 206 if ranged else 200, content, headers, with_body, 1000 if fault == "slow" else self.rate, fault == "cut", middle - first)

    def reply(
        self,
        exchange: http.server.BaseHTTPRequestHandler,
        status: int,
        body: bytes,
        headers: dict[str, str],
        with_body: bool,
        rate: int | None = None,
        is_cut: bool = False,
        second_half_at: float = float("inf"),
    ) -> None:
        exchange.send_response(status)
        for name, value in (headers | self.headers).items():
            exchange.send_header(name, value)
        exchange.send_header("Content-Length", str(len(body)))
        exchange.end_headers()
        if not with_body:
            return
        end = len(body) // 2 if is_cut else len(body)
        step = max(1, rate // 20) if rate else 1 << 20
        try:
            for at in range(0, end, step):
                if at >= second_half_at and end > 1000:
                    self.second_halves.wait()
                exchange.wfile.write(body[at : min(at + step, end)])
                self.bytes_sent += min(step, end - at)
                if rate:
                    exchange.wfile.flush()
                    time.sleep(0.05)
        except OSError:
            exchange.close_connection = True
        if is_cut:
            exchange.close_connection = True
