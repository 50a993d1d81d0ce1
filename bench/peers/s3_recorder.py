"""The S3 server of the tests, extended to record requests for replay. bench.peers.s3 runs it as a process.

GET  /recorder/tags    count the tags written since the last reset
POST /recorder/reset   empty the bucket and return the recorded requests, in hex
"""

import io
import json
from collections.abc import Callable, Iterable
from typing import Any
from unittest import mock

from tests.unit.storage.backend import s3_server


def serialize(environ: dict[str, Any], body: bytes) -> bytes:
    lines = [f"{environ['REQUEST_METHOD']} {environ['RAW_URI']} HTTP/1.1"]
    lines += [f"{name[5:].replace('_', '-')}: {value}" for name, value in environ.items() if name.startswith("HTTP_")]
    if "CONTENT_TYPE" in environ:
        lines.append(f"Content-Type: {environ['CONTENT_TYPE']}")
    lines.append(f"Content-Length: {len(body)}")
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + body


def respond(start_response: Callable[..., Any], value: object) -> list[bytes]:
    body = json.dumps(value).encode()
    start_response("200 OK", [("Content-Length", str(len(body)))])
    return [body]


class Recorder(s3_server.LikeS3):
    def __init__(self, moto: Callable[..., Iterable[bytes]]) -> None:
        super().__init__(moto)
        self.requests: list[bytes] = []
        self.tags = 0

    def __call__(self, environ: dict[str, Any], answer: Callable[..., Any]) -> Iterable[bytes]:
        path = environ["PATH_INFO"]
        if path == "/recorder/tags":
            return respond(answer, self.tags)
        if path == "/recorder/reset":
            recorded = [raw.hex() for raw in self.requests]
            list(self.moto({**environ, "PATH_INFO": "/moto-api/reset"}, lambda *_: None))
            s3_server.make_bucket(f"http://{environ['HTTP_HOST']}")
            self.requests, self.tags = [], 0
            return respond(answer, recorded)
        body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
        environ["wsgi.input"] = io.BytesIO(body)
        self.requests.append(serialize(environ, body))
        self.tags += environ["REQUEST_METHOD"] == "PUT" and path.endswith("/current/link")
        return super().__call__(environ, answer)


if __name__ == "__main__":
    with mock.patch.object(s3_server, "LikeS3", Recorder):
        s3_server.main()
