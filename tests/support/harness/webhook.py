"""A webhook endpoint that records its events."""

import http.server
import json
import ssl
import threading
from typing import Any

from tests.support.harness.mock_server import MockServer

PORT = 9000
MEDIA_TYPE = "application/vnd.docker.distribution.events.v2+json"


class Listener:
    """Records events that carry the token "word". Set `status` to reject them."""

    def __init__(self, host: str, tls: ssl.SSLContext | None = None) -> None:
        self.status = 200
        self.response = b""
        self.refused = 0
        self.rejected_tags: set[str] = set()
        self.events: list[dict[str, Any]] = []
        listener = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                length = int(self.headers["Content-Length"])
                body = self.rfile.read(length)
                if len(body) < length:
                    raise ConnectionError("the sender disconnected")
                assert self.headers["Content-Type"] == MEDIA_TYPE, self.headers
                is_rejected = any(event["target"].get("tag") in listener.rejected_tags for event in json.loads(body)["events"])
                status = 500 if is_rejected else listener.status
                if status == 200 and self.headers["Authorization"] == "Bearer word":
                    listener.events += json.loads(body)["events"]
                else:
                    listener.refused += 1
                self.send_response(status)
                self.send_header("Content-Length", str(len(listener.response)))
                self.end_headers()
                self.wfile.write(listener.response)

            def log_message(self, *args: object) -> None:
                del args

        self.server = MockServer((host, PORT), Handler)
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()

    def told(self) -> list[tuple[str, str, str, str]]:
        """(action, repository, tag, digest) of each distinct event, in order of first delivery."""
        once = {event["id"]: event for event in self.events}
        return [(event["action"], event["target"]["repository"], event["target"].get("tag", ""), event["target"]["digest"]) for event in once.values()]
