"""Looks at a cluster with the commands that an operator has."""

import json
import re
from datetime import UTC, datetime
from typing import Any

from tests.support.harness import Cluster, Process, wait_for

SMALL = {"raft": {"shards": 4, "adopt_after": "8s"}}


def output(cluster: Cluster, *command: str) -> Any:
    return json.loads(cluster.run(*command, "-o", "json").stdout)


def sole_problem(cluster: Cluster, code: str, pattern: str) -> Any:
    """Waits until `kraken status` reports this problem and no other."""
    seen: list[Any] = []

    def is_reported() -> bool:
        seen[:] = cluster.nodes[0].status()["problems"]
        return [problem["code"] for problem in seen] == [code] and bool(re.search(pattern, seen[0]["text"]))

    try:
        wait_for(is_reported, 60, f"only {code} is reported, with {pattern}", interval=0.5)
    finally:
        print(seen)
    (problem,) = seen
    assert problem["subject"] and problem["next"] and datetime.fromisoformat(problem["since"]) <= datetime.now(UTC)
    table = cluster.run("status").stdout
    print(table)
    assert re.search(pattern, table) and f"next: {problem['next']}" in table and not table.startswith("Healthy")
    assert cluster.run("help", code).returncode == 0
    return problem


def wait_healthy(cluster: Cluster) -> None:
    cluster.wait_ready(cluster.nodes)
    wait_for(lambda: cluster.nodes[0].status()["health"]["text"] == "Healthy: pushes and pulls work; 1 node may fail", 90, "no problem remains", interval=0.5)


def restart(process: Process) -> None:
    assert process.stop() == 0
    process.start()
