"""The benchmark command: selection, exit status and JSON."""

import contextlib
import importlib
import inspect
import json
import pkgutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from bench import suites
from bench.__main__ import main
from bench.context import Benchmark, Context
from bench.figure import Figure, versus_release
from tests.support.harness import ROOT
from tests.support.harness.prerequisites import MissingPrerequisite


def ending_with(outcome: Figure | Exception) -> Benchmark:
    def benchmark(_: Context) -> Iterator[Figure]:
        if isinstance(outcome, Exception):
            raise outcome
        yield outcome

    return benchmark


SAMPLES = {
    "met": ending_with(versus_release("fast", "1/s", [[30, 10, 20], [10]])),
    "missed": ending_with(versus_release("slow", "1/s", [[5], [10]])),
    "informative": ending_with(Figure("size", "MB", [1])),
    "unavailable": ending_with(MissingPrerequisite("needs root")),
    "broken": ending_with(KeyError("digest")),
}


@pytest.mark.parametrize(
    ("name", "plain", "checked"), [("met", 0, 0), ("informative", 0, 0), ("missed", 0, 1), ("unavailable", 0, 1), ("broken", 1, 1), ("unknown", 1, 1)]
)
def test_exit_status(name: str, plain: int, checked: int) -> None:
    assert main([name, "met"], SAMPLES) == plain
    assert main([name, "met", "--check"], SAMPLES) == checked


def test_check_names_the_misses(capsys: pytest.CaptureFixture[str]) -> None:
    main(["--check", "met", "missed"], SAMPLES)
    output = capsys.readouterr()
    assert [line.split()[-1] for line in output.out.splitlines()[1:]] == ["met", "MISSED"]
    assert output.err.endswith(": slow\n")


@pytest.mark.parametrize(("built_from", "recorded"), [("abc1234", "abc1234"), ("abc1234-dirty", ""), ("unknown", "")])
def test_a_run_names_the_commit_of_the_binary(tmp_path: Path, built_from: str, recorded: str) -> None:
    binary, path = tmp_path / "tools/kraken", tmp_path / "figures.json"
    binary.parent.mkdir()
    binary.write_text(f"#!/bin/sh\necho 'kraken 0.4.0 (commit {built_from})'\n")
    binary.chmod(0o755)
    main(["met", "--build", str(tmp_path), "--json", str(path)], SAMPLES)
    assert json.loads(path.read_text(encoding="utf-8"))[0]["run"]["commit"] == recorded


def test_json_keeps_its_fields_and_continues_after_a_failure(tmp_path: Path) -> None:
    path = tmp_path / "figures.json"
    main(["broken", "met", "--runs", "3", "--no-peers", "--kraken", "other", "--json", str(path)], SAMPLES)
    broken, met = json.loads(path.read_text(encoding="utf-8"))
    assert (broken["figure"], broken["met"], broken["note"]) == ("broken", None, "failed: 'digest'")
    run = met.pop("run")
    assert (run["options"], run["commit"]) == ("--runs 3 --no-peers", "")
    assert met == {
        "benchmark": "met",
        "value": 20,
        "at_most": False,
        "figure": "fast",
        "unit": "1/s",
        "min": 10,
        "median": 20,
        "max": 30,
        "peer": "released",
        "peer_median": 10,
        "ratio": 2,
        "bar": 0.9,
        "met": True,
        "within_spread": False,
        "values": [30, 10, 20],
        "peer_values": [10],
        "note": "",
    }


def test_servers_are_shared_until_a_failure_or_the_end_of_the_suite() -> None:
    events = []

    @contextlib.contextmanager
    def server(_: Context) -> Iterator[None]:
        events.append("start")
        try:
            yield
        finally:
            events.append("stop")

    def use(context: Context) -> Iterator[Figure]:
        context.shared(server)
        events.append("use")
        yield Figure("f", "", [1])

    main([], {"a/1": use, "a/2": use, "a/3": SAMPLES["broken"], "a/4": use, "b/1": use})
    assert " ".join(events) == "start use use stop start use stop start use stop"


def test_a_suite_name_selects_its_benchmarks(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--list", "released", "push"]) == 0
    assert capsys.readouterr().out.split() == ["released/tags", "released/blobs", "push"]


@pytest.mark.parametrize("name", [module.name for module in pkgutil.iter_modules(suites.__path__)])
def test_every_suite_imports_and_lists_its_benchmarks(name: str) -> None:
    module = importlib.import_module(f"bench.suites.{name}")
    signature = {"context": Context, "return": Iterator[Figure]}
    defined = {function for _, function in inspect.getmembers(module, inspect.isfunction) if function.__annotations__ == signature}
    defined |= set(module.SCENARIOS) if name == "fleet" else set()
    assert defined and defined <= set(suites.BENCHMARKS.values())


def test_the_exit_status_reaches_the_shell(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "bench", "--check", "--build", str(tmp_path), "swarm/hashing"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "NOT MEASURED" in done.stdout
