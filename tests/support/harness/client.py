"""A minimal HTTP client, which connects as a remote one does: not from 127.0.0.1."""

import http.client
import json
import select
import socket
import ssl
from collections.abc import Iterable
from typing import Any

from tests.support.harness.subnet import client_address
from tests.support.harness.waiting import SLACK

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


def dial(host: str, port: int, timeout: float | None = None, source: str | None = None) -> socket.socket:
    """Opens a TCP connection from `source`, by default client_address(host)."""
    source = source or client_address(host)
    if source is None:
        return socket.create_connection((host, port), timeout)
    stream = socket.socket()
    try:
        stream.settimeout(timeout)
        # Otherwise bind() reserves a port that stays taken in TIME_WAIT, and a load test runs out of them.
        stream.setsockopt(socket.IPPROTO_IP, socket.IP_BIND_ADDRESS_NO_PORT, 1)
        stream.bind((source, 0))
        stream.connect((host, port))
    except BaseException:
        stream.close()
        raise
    return stream


class Connection(http.client.HTTPConnection):
    """An HTTP or HTTPS connection that dial() opens."""

    def __init__(self, host: str, port: int, tls: ssl.SSLContext | None = None, timeout: float | None = None, source: str | None = None) -> None:
        super().__init__(host, port, timeout=timeout)
        self.tls, self.source = tls, source

    def connect(self) -> None:
        self.sock = dial(self.host, self.port, self.timeout, self.source)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.tls:
            self.sock = self.tls.wrap_socket(self.sock, server_hostname=self.host)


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
    source: str | None = None,
) -> Answer:
    """Sends one request, on a new connection unless `keep_alive`. Raises one of UNREACHABLE if no complete response arrives."""
    tls = tls or SECURE.get(f"{host}:{port}") or SECURE.get(host)
    key = (host, port, tls, timeout, source)
    connection = _IDLE.pop(key, None) if keep_alive else None
    if connection is None:
        connection = Connection(host, port, tls, timeout * SLACK, source)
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
