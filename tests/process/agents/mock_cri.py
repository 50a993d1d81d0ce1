"""A mock of containerd's CRI image service and of its calls that unpacking uses, on a Unix socket."""

import contextlib
import json
import re
import socket
import socketserver
import threading
import urllib.parse
from pathlib import Path

import h2.config
import h2.connection
import h2.events

from tests.support.harness.client import request
from tests.support.harness.images import ACCEPT
from tests.support.harness.peers import field


class Call(socketserver.BaseRequestHandler):
    server: MockRuntime

    def handle(self) -> None:
        connection = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False, header_encoding="ascii"))
        connection.initiate_connection()
        method, body = "", b""
        with contextlib.suppress(ConnectionError):
            while data := self.request.recv(4096):
                for event in connection.receive_data(data):
                    if isinstance(event, h2.events.RequestReceived):
                        method = dict(event.headers)[":path"].rpartition("/")[2]
                    elif isinstance(event, h2.events.DataReceived):
                        body += event.data
                    elif isinstance(event, h2.events.StreamEnded):
                        image = re.search(rb"(127\.|sha256:).*", body)
                        self.respond(connection, event.stream_id, method, image[0].decode() if image else "")
                self.request.sendall(connection.data_to_send())
        self.server.open_pulls.discard(self)

    def respond(self, connection: h2.connection.H2Connection, stream: int, method: str, image: str) -> None:
        runtime, message, error = self.server, b"", ""
        if method == "ImageFsInfo":
            message = field(1, field(2, field(1, bytes(runtime.directory))))
        elif method == "ImageStatus":
            message = field(1, b"") if image in runtime.images else b""
        elif method == "Delete":
            runtime.images.remove(image)
        elif method == "Plugins":
            message = field(1, field(5, field(1, b"root") + field(2, bytes(runtime.directory / "io.containerd.content.v1.content"))))
        elif runtime.hangs:
            runtime.open_pulls.add(self)
            return
        else:
            error = runtime.pull(image)
        connection.send_headers(stream, [(":status", "200"), ("content-type", "application/grpc")])
        connection.send_data(stream, len(message).to_bytes(5) + message)
        connection.send_headers(stream, [("grpc-status", "2" if error else "0"), ("grpc-message", urllib.parse.quote(error))], end_stream=True)


class MockRuntime(socketserver.ThreadingUnixStreamServer):
    """Pulls only manifests, and only from addresses in 127.0.0.0/8. Serves until `close`."""

    daemon_threads = True

    def __init__(self, path: Path) -> None:
        path.unlink(missing_ok=True)
        super().__init__(str(path), Call)
        self.directory = path.parent
        self.images: set[str] = set()  # names and IDs
        self.pulled: list[str] = []
        self.error = ""  # of every pull
        self.hangs = False  # pulls get no response
        self.open_pulls: set[Call] = set()  # those whose client still waits
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def pull(self, image: str) -> str:
        """Returns the error."""
        name = urllib.parse.urlsplit("//" + image)
        repository, digest = name.path.split("@")
        response = request("GET", str(name.hostname), int(name.port or 0), f"/v2{repository}/manifests/{digest}", headers={"Accept": ACCEPT})
        if self.error or response.status != 200:
            return f'failed to pull and unpack image "{image}": failed to resolve reference "{image}": {self.error or response.status}'
        manifest = json.loads(response.body)
        if "manifests" in manifest:  # the last entry is for this host
            path = f"/v2{repository}/manifests/{manifest['manifests'][-1]['digest']}"
            manifest = json.loads(request("GET", str(name.hostname), int(name.port or 0), path, headers={"Accept": ACCEPT}).body)
        self.images |= {image, manifest["config"]["digest"]}
        self.pulled.append(image)
        return ""

    def close(self) -> None:
        self.shutdown()
        self.server_close()
        for call in list(self.open_pulls):
            with contextlib.suppress(OSError):
                call.request.shutdown(socket.SHUT_RDWR)
