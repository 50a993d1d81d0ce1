"""An upstream registry in which each team may read only its own repositories, and everybody `public/`."""

import base64
import http.server
import json
import secrets
import urllib.parse

from tests.support.harness.access import basic
from tests.support.harness.upstream import Upstream


def password_of(team: str) -> str:
    return f"pull-secret-of-{team}"


class PrivateRegistry(Upstream):
    """Challenges with `scheme`, Basic or Bearer. A tag is named like its team, which alone has that image's blobs."""

    def __init__(self, host: str, port: int, pem: str | None = None, scheme: str = "Basic") -> None:
        self.scheme, self.address = scheme, f"{host}:{port}"
        self.url = f"http{'s' if pem else ''}://{self.address}"
        self.teams: dict[str, str] = {}  # by Authorization header
        self.seen: set[str] = set()  # such headers
        super().__init__(host, port, pem)
        setattr(self.server.RequestHandlerClass, "do_POST", lambda exchange: exchange.send_error(404))  # noqa: B010

    def login(self, team: str) -> dict[str, str]:
        headers = basic(team, password_of(team)) if self.scheme == "Basic" else {"Authorization": "Bearer " + secrets.token_hex()}
        self.teams[headers["Authorization"]] = team
        return headers

    def answer(self, exchange: http.server.BaseHTTPRequestHandler, with_body: bool) -> None:
        shown = exchange.headers.get("Authorization", "")
        self.seen.add(shown)
        path = urllib.parse.urlsplit(exchange.path).path.split("/")
        if path[1] == "token":
            team, _, password = base64.b64decode(shown.removeprefix("Basic ")).decode().partition(":")
            token = self.login(team if password == password_of(team) else "nobody")["Authorization"].removeprefix("Bearer ")
            return self.reply(exchange, 200, json.dumps({"token": token}).encode(), {}, with_body)
        owner = path[2]
        is_public = owner == "public" and (self.scheme == "Basic" or shown in self.teams)
        if not owner and self.teams.get(shown, "nobody") != "nobody":  # the check of a login
            return super().answer(exchange, with_body)
        if not is_public and self.teams.get(shown) != owner and "" not in self.refusals:
            return self.reply(exchange, 401, b"", {"WWW-Authenticate": f'{self.scheme} realm="{self.url}/token",service="private"'}, with_body)
        if owner in self.tags and path[-1] not in (owner, self.tags[owner]) and path[-1].encode() not in self.blobs[self.tags[owner]]:
            return self.reply(exchange, 404, b"", {}, with_body)
        return super().answer(exchange, with_body)
