"""The binary's table of HTTP routes."""

import json
import subprocess
from dataclasses import dataclass

AGENT_PORTS = (16000, 16002)


@dataclass(frozen=True)
class Route:
    """One method on one port."""

    port: int
    method: str
    path: str
    query: str
    permission: str
    action: str
    needs_certificate: bool


def routes_of(kraken: str) -> list[Route]:
    table = json.loads(subprocess.check_output([kraken, "routes", "-o", "json"]))["routes"]
    return [
        Route(port, method, row["path"], row["query"], row["permission"], row["action"], port in row["client_certificate"] and method not in ("GET", "HEAD"))
        for row in table
        for port in row["ports"]
        for method in row["methods"]
    ]
