"""Replication to a registry that takes longer to store a manifest than to delete one."""

import http.server
import threading

from tests.content.images import make_image
from tests.content.sites import Site
from tests.harness import SLACK, wait_for
from tests.harness.mock_server import MockServer

HOLD_SECONDS = 2  # enough for a delete to overtake


def test_a_delete_does_not_overtake_the_push_of_its_image(kraken: str) -> None:
    image, applied = make_image("short-lived"), []
    is_pushing, is_deleted = threading.Event(), threading.Event()

    class Registry(http.server.BaseHTTPRequestHandler):
        def reply(self, status: int) -> None:
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def do_HEAD(self) -> None:
            self.reply(404 if "/manifests/" in self.path else 200)

        do_GET = do_HEAD

        def do_PUT(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            is_pushing.set()
            is_deleted.wait(HOLD_SECONDS)
            applied.append("put")
            self.reply(201)

        def do_DELETE(self) -> None:
            if self.path.endswith(image.name):
                applied.append("delete")
                is_deleted.set()
            self.reply(202)

    with Site(kraken) as site, MockServer((f"{site.subnet.prefix}.210", 5000), Registry) as registry:
        threading.Thread(target=registry.serve_forever, daemon=True).start()
        try:
            site.configure(remotes={"slow": {"address": f"http://{site.subnet.prefix}.210:5000", "type": "registry", "match": [".*"], "deletes": True}})
            client = site.start().client("team-a/app")
            assert client.push(image, "v1") == 201
            assert is_pushing.wait(30 * SLACK)
            assert client.delete(image.name) == 202
            wait_for(lambda: {"put", "delete"} == set(applied), 30, "both changes are replicated")
            assert applied[-1] == "delete", applied
        finally:
            registry.shutdown()
