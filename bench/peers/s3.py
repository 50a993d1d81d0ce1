"""An S3 server (moto) in a process of its own, and two clients to compare write-back with."""

import contextlib
import http.client
import queue
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from tests.support.harness import ROOT, request, wait_for

REGION = "eu-central-1"


@dataclass(frozen=True)
class S3:
    host: str
    port: int
    bucket: str
    key: str
    secret: str

    def backend(self) -> str:
        """The `backend` value in a node's configuration."""
        location = f"endpoint: '{self.host}:{self.port}', bucket: {self.bucket}, region: {REGION}, disable_ssl: true, force_path_style: true"
        return f"{{s3: {{{location}, aws_access_key_id: {self.key}, aws_secret_access_key: {self.secret}}}}}"

    def upload_with_s3cmd(self, file: Path) -> None:
        location = [f"--host={self.host}:{self.port}", f"--host-bucket={self.host}:{self.port}", "--no-ssl", f"--region={REGION}"]
        credentials = [f"--access_key={self.key}", f"--secret_key={self.secret}"]
        command = ["s3cmd", *location, *credentials, "put", "--multipart-chunk-size-mb=64", str(file), f"s3://{self.bucket}/by-s3cmd"]
        subprocess.run(command, check=True, capture_output=True)

    def recorded_tags(self) -> int:
        return int(request("GET", self.host, self.port, "/recorder/tags").body)

    def take_recording(self) -> list[bytes]:
        """Empty the bucket and return the requests received since the last call."""
        return [bytes.fromhex(raw) for raw in request("POST", self.host, self.port, "/recorder/reset").json()]

    def replay(self, requests: Sequence[bytes], connections: int) -> None:
        pending: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        for raw in requests:
            pending.put(raw)

        def send() -> None:
            while not pending.empty():
                with contextlib.suppress(queue.Empty), socket.create_connection((self.host, self.port)) as connection:
                    while exchange(connection, pending.get_nowait()):
                        pass

        with ThreadPoolExecutor(connections) as pool:
            for sender in [pool.submit(send) for _ in range(connections)]:
                sender.result()


def exchange(connection: socket.socket, raw: bytes) -> bool:
    """Send a request and read its response. Returns whether the connection stays open."""
    connection.sendall(raw)
    response = http.client.HTTPResponse(connection, method=raw.split(b" ", 1)[0].decode())
    response.begin()
    body = response.read()
    assert response.status < 300 or response.status == 404, f"a replayed request got {response.status}: {body!r}"
    return not response.will_close


@contextlib.contextmanager
def s3_server(recording: bool = False) -> Iterator[S3]:
    module = "bench.peers.s3_recorder" if recording else "tests.unit.storage.backend.s3_server"
    with tempfile.TemporaryDirectory(prefix="kraken-s3-") as directory:
        ready = Path(directory, "ready")
        with subprocess.Popen([sys.executable, "-m", module, ready], stdin=subprocess.PIPE, cwd=ROOT) as server:  # exits when its input closes
            wait_for(lambda: ready.exists() or server.poll() is not None, 600, "the S3 server is installed and running")
            endpoint, bucket, key, secret = ready.read_text(encoding="utf-8").splitlines()
            host, port = endpoint.split(":")
            yield S3(host, int(port), bucket, key, secret)
