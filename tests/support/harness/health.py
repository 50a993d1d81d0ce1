"""Compares `kraken status` with what clients experience. It knows no causes, so it applies to any fault."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from tests.support.harness.client import UNREACHABLE, request
from tests.support.harness.processes import Node
from tests.support.harness.waiting import SLACK

PROMISED_SECONDS = 60
Probe = Callable[[], object]  # pushes or pulls, and raises if that fails


def failure_of(probe: Probe) -> str | None:
    try:
        probe()
    except (AssertionError, *UNREACHABLE) as error:
        return repr(error)
    return None


def status_of(node: Node) -> Any:
    try:
        return request("GET", node.host, 14002, "/status?brief=true", timeout=3 / SLACK).json()
    except (ValueError, *UNREACHABLE):
        return None


def alarms(status: Any) -> list[str]:
    """The claims that clients are affected. `kraken status` also fails if the node does not respond."""
    if status is None:
        return ["no response"]
    return [f"{one['code']}: {one['text']}" for one in status["problems"] if one["severity"] == "page" or one["code"].endswith("_failing")]


def check_fault(nodes: Sequence[Node], probes: Sequence[Probe]) -> None:
    """Returns once one of the probes succeeds, as behind a load balancer, or once every node reports the outage."""
    deadline = time.monotonic() + PROMISED_SECONDS * SLACK
    pool = ThreadPoolExecutor(len(probes) + len(nodes))
    try:
        attempts = [pool.submit(failure_of, probe) for probe in probes]
        reports, failure = [], None
        while True:
            time.sleep(0.5 if failure else 0.1)
            for i, attempt in enumerate(attempts):
                if attempt.done():
                    if not (failure := attempt.result()):
                        return
                    attempts[i] = pool.submit(failure_of, probes[i])
            if all(report.done() for report in reports):
                unaware = [report.result()["health"]["text"] for report in reports if not alarms(report.result())]
                if reports and not unaware:
                    return
                assert time.monotonic() < deadline, f"missed outage: clients get {failure or 'no response'}, but status says {unaware}"
                reports = [pool.submit(status_of, node) for node in nodes]
    finally:
        pool.shutdown(wait=False)


def check_recovery(nodes: Sequence[Node], probes: Sequence[Probe]) -> None:
    """Returns once all probes succeed and no node claims otherwise."""
    deadline = time.monotonic() + PROMISED_SECONDS * SLACK
    while True:
        failures = [failure for probe in probes if (failure := failure_of(probe))]
        claims = [alarm for node in nodes for alarm in alarms(status_of(node))]
        if not failures and not claims:
            return
        assert time.monotonic() < deadline, f"no recovery: {failures}" if failures else f"lingering alarm: clients succeed, but status says {claims}"
        time.sleep(1)
