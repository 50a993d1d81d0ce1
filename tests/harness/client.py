"""A minimal HTTP client."""

import http.client
import json
import ssl
from collections.abc import Iterable
from typing import Any

from tests.harness.waiting import SLACK

UNREACHABLE = (OSError, http.client.HTTPException)
SECURE: dict[str, ssl.SSLContext] = {}  # requests to these hosts use TLS; a key "host:port" takes precedence over "host"


class Answer:
    def __init__(self, status: int, headers: http.client.HTTPMessage, body: bytes) -> None:
        self.status, self.headers, self.body = status, headers, body

    def json(self) -> Any:
        return json.loads(self.body)

    def __repr__(self) -> str:
        return f"{self.status} {self.body[:300]!r}"


def request(
    method: str,
    host: str,
    port: int,
    target: str,
    body: bytes | str | Iterable[bytes] | None = None,
    headers: dict[str, str] | None = None,
    timeout: float = 60,
    tls: ssl.SSLContext | None = None,
) -> Answer:
    """Sends one request on a new connection. Raises one of UNREACHABLE if no complete response arrives."""
    tls = tls or SECURE.get(f"{host}:{port}") or SECURE.get(host)
    connection = (
        http.client.HTTPSConnection(host, port, timeout=timeout * SLACK, context=tls)
        if tls
        else http.client.HTTPConnection(host, port, timeout=timeout * SLACK)
    )
    try:
        connection.request(method, target, body=body, headers=headers or {})
        answer = connection.getresponse()
        return Answer(answer.status, answer.headers, answer.read())
    finally:
        connection.close()


def answers(host: str, port: int, target: str) -> bool:
    try:
        return request("GET", host, port, target, timeout=5).status == 200
    except OSError:
        return False
