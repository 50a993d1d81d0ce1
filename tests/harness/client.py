"""A minimal HTTP client."""

import http.client
import json
import select
import ssl
from collections.abc import Iterable
from typing import Any

from tests.harness.waiting import SLACK

UNREACHABLE = (OSError, http.client.HTTPException)
SECURE: dict[str, ssl.SSLContext] = {}  # requests to these hosts use TLS; a key "host:port" takes precedence over "host"
_IDLE: dict[tuple[object, ...], http.client.HTTPConnection] = {}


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
    keep_alive: bool = False,
) -> Answer:
    """Sends one request, on a new connection unless `keep_alive`. Raises one of UNREACHABLE if no complete response arrives."""
    tls = tls or SECURE.get(f"{host}:{port}") or SECURE.get(host)
    key = (host, port, tls, timeout)
    connection = _IDLE.pop(key, None) if keep_alive else None
    if connection is None:
        seconds = timeout * SLACK
        connection = http.client.HTTPSConnection(host, port, timeout=seconds, context=tls) if tls else http.client.HTTPConnection(host, port, timeout=seconds)
    elif connection.sock and select.select([connection.sock], [], [], 0)[0]:
        connection.close()  # the server has closed it; the request reconnects
    try:
        connection.request(method, target, body=body, headers=headers or {})
        response = connection.getresponse()
        answer = Answer(response.status, response.headers, response.read())
        if keep_alive:
            _IDLE.setdefault(key, connection)
        return answer
    finally:
        if _IDLE.get(key) is not connection:
            connection.close()


def answers(host: str, port: int, target: str) -> bool:
    try:
        return request("GET", host, port, target, timeout=5).status == 200
    except OSError:
        return False
