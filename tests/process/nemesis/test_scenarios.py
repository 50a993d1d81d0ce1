"""Nemesis scenarios. In a schedule, `a+b` injects two faults at once and `a,b` runs two scenarios on the same cluster."""

import argparse
import re
import sys

import pytest

from tests.process.nemesis.faults import KINDS
from tests.process.nemesis.run import run_group
from tests.support.harness.tools import Tools

SHORT = ["kill_leader+slow_links", "pause+clock", "partition", "one_way", "fail_sync", "full_disk", "flip", "kill_all", "power"]
LONG = [
    "none",
    "kill",
    "kill_majority",
    "stop",
    "pause",
    "pause_leader",
    "pause_all",
    "isolate",
    "halves+clock",
    "bridge",
    "one_way+kill",
    "ring",
    "slow_links+kill_leader",
    "corrupt_links",
    "slow_sync+partition",
    "fail_sync+pause",
    "full_disk+kill",
    "no_space",
    "blob_errors",
    "flip",
    "power,power",
    "kill_all",
    "pause+clock",
    "partition",
]


def kinds_in(*schedules: str) -> set[str]:
    return {kind for schedule in schedules for kind in re.split("[+,]", schedule)}


BRIEF = [schedule for schedule in LONG if kinds_in(schedule) - kinds_in(*SHORT)]


def check(tools: Tools, schedule: str, seconds: int, seed: int, each_recovery: bool = False) -> None:
    options = argparse.Namespace(nodes=3, workload="tags,blobs", pause_max=30, seconds=seconds, each_recovery=each_recovery)
    scenarios = [tuple(scenario.split("+")) for scenario in schedule.split(",")]
    rows = run_group(tools, options, scenarios, seed, sys.stdout)
    assert [row["verdict"] for row in rows] == ["ok"] * len(scenarios)
    assert all(row["injected"] for row in rows)


@pytest.mark.parametrize("schedule", SHORT)
def test_short(tools: Tools, schedule: str) -> None:
    check(tools, schedule, seconds=13, seed=1)


@pytest.mark.full
@pytest.mark.parametrize("schedule", BRIEF)
def test_brief(tools: Tools, schedule: str) -> None:
    """The start of each long scenario that has a fault which the short ones lack."""
    check(tools, schedule, seconds=8, seed=1000)


@pytest.mark.long
@pytest.mark.parametrize("schedule", LONG)
def test_long(tools: Tools, schedule: str) -> None:
    check(tools, schedule, seconds=17, seed=1000, each_recovery=True)


@pytest.mark.long
@pytest.mark.timeout(2400)
def test_long_scenarios_in_sequence(tools: Tools) -> None:
    """Each fault meets the state that the earlier ones left behind."""
    check(tools, ",".join(LONG), seconds=17, seed=1000)


def test_ci_injects_every_kind_of_fault() -> None:
    assert kinds_in(*SHORT, *BRIEF) == set(KINDS)
