"""Remotes and backends that take longer to store a manifest than to delete one."""

import http.server
import threading

import pytest

from tests.process.content.images import make_image
from tests.process.content.sites import Site
from tests.support.harness import SLACK, wait_for
from tests.support.harness.mock_server import MockServer

HOLD_SECONDS = 2  # enough for a delete to overtake


@pytest.mark.parametrize("role", ["remote", "backend"])
def test_a_delete_does_not_overtake_the_write_of_its_image(kraken: str, role: str) -> None:
    image, applied, stored = make_image("short-lived"), [], {}
    manifest = f"/manifests/{image.name}" if role == "remote" else f"/revisions/sha256/{image.name[7:]}/link"
    is_writing, is_deleted = threading.Event(), threading.Event()

    class Service(http.server.BaseHTTPRequestHandler):
        """A registry that has every blob, and a testfs server."""

        def reply(self, status: int) -> None:
            content = stored.get(self.path, b"") if self.command in ("GET", "HEAD") else b""
            self.send_response(status)
            self.send_header("Content-Length", str(len(content)))
            self.send_header("Size", str(len(content)))
            self.end_headers()
            self.wfile.write(content if self.command == "GET" else b"")

        def do_HEAD(self) -> None:
            self.reply(200 if self.path in stored or (role == "remote" and "/manifests/" not in self.path) else 404)

        def do_PUT(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            if self.path.endswith(manifest):
                is_writing.set()
                is_deleted.wait(HOLD_SECONDS)
                applied.append("write")
            stored[self.path] = body
            self.reply(200)

        def do_DELETE(self) -> None:
            if self.path.endswith(manifest):
                applied.append("delete")
                is_deleted.set()
            self.reply(200)

        do_GET, do_POST = do_HEAD, do_PUT

    with Site(kraken) as site, MockServer((f"{site.subnet.prefix}.210", 5000), Service) as service:
        address = f"{site.subnet.prefix}.210:5000"
        if role == "remote":
            site.configure(remotes={"slow": {"address": f"http://{address}", "type": "registry", "match": [".*"], "deletes": True}})
        else:
            site.configure(backends=[{"namespace": ".*", "backend": {"testfs": {"addr": address}}}])
        threading.Thread(target=service.serve_forever, daemon=True).start()
        try:
            client = site.start().client("team-a/app")
            assert client.push(image, "v1") == 201
            assert is_writing.wait(30 * SLACK)
            assert client.delete(image.name) == 202
            wait_for(lambda: set(applied) == {"write", "delete"}, 30, "both changes arrive")
            assert "write" not in applied[applied.index("delete") :], applied
        finally:
            service.shutdown()
