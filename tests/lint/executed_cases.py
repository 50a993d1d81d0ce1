"""Fails if a test case belongs to no tier: python3 -m tests.lint.executed_cases RESULTS BUILD [--partial]

Compares the cases in the source with the reports that scripts/test --full left in RESULTS/<build>/<runner>/. A case must have run in
at least one build, or belong to the long tier. With --partial, for the default tier, it only says what did not run."""

import json
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from xml.etree import ElementTree

from tests.support.harness import ROOT

GTEST_CASE = re.compile(r"^\s*(?:TYPED_)?TEST(?:_[FP])?\(\s*(\w+),\s*(\w+)\s*\)", re.MULTILINE)
PYTHON_CASE = re.compile(r"^def (test_\w+)", re.MULTILINE)
# These depend on the host, and may skip themselves.
MAY_SKIP = {
    "Midstates.LanesHashedInPairsEndWhereTheNextBegin",  # needs SHA instructions
    "Snapshot.ThePinOfASnapshotThatDoesNotMoveRunsOut",  # needs a leader that keeps its role
}


def output_of(*command: str) -> str:
    return subprocess.check_output(command, cwd=ROOT, text=True)


def python_name(node_id: str) -> str:
    """tests/a.py::test_b[c] as the reports name it: tests.a.test_b[c]."""
    path, _, case = node_id.partition("::")
    return f"{path.removesuffix('.py').replace('/', '.')}.{case}"


def written_cases(root: Path) -> set[str]:
    """Read from the text, to include cases that are compiled out, or in a file that no runner knows."""
    cases = set()
    for path in (root / "tests").rglob("*"):
        if path.suffix in (".cc", ".h"):
            cases |= {f"{suite}.{name}" for suite, name in GTEST_CASE.findall(path.read_text(encoding="utf-8"))}
        elif path.suffix == ".py":
            cases |= {python_name(f"{path.relative_to(root)}::{name}") for name in PYTHON_CASE.findall(path.read_text(encoding="utf-8"))}
    return cases


def registered_cases(build: str, tier: str = "") -> set[str]:
    """What CTest and pytest list, of one tier or of all."""
    programs = json.loads(output_of("ctest", "--test-dir", build, "--show-only=json-v1", *(["-L", tier] if tier else [])))
    node_ids = output_of(sys.executable, "-m", "pytest", "-q", "--collect-only", "-m", tier).splitlines()
    return {test["name"] for test in programs["tests"]} | {python_name(line) for line in node_ids if "::" in line}


def outcomes(report: Path) -> Iterator[tuple[str, str]]:
    """The name of each case in a JUnit file, and "passed", "failed" or "skipped"."""
    runner = report.parent.name
    for case in ElementTree.parse(report).iter("testcase"):
        suite, name = case.attrib["classname"], case.attrib["name"]
        if runner == "gtest":  # Instance/Suite.Name/Parameter
            name = f"{suite.split('/')[-1]}.{name.split('/')[0]}"
        elif runner == "pytest":
            name = f"{suite}.{name}"
        if case.find("failure") is not None or case.find("error") is not None:
            yield name, "failed"
        elif case.find("skipped") is not None or case.get("status") in ("notrun", "disabled"):
            yield name, "skipped"
        else:
            yield name, "passed"


def failure_lines(report: Path) -> Iterator[str]:
    """Where and why each Python case failed, for the end of a long log."""
    for failure in ElementTree.parse(report).iterfind(".//testcase/*[@message]"):
        if failure.tag != "skipped":
            yield from (line[:300] for line in re.findall(r"^(?:tests/\S+: in .*|E .*)", failure.text or "", re.MULTILINE)[:8])


def missing_cases(expected: set[str], results: Iterable[tuple[str, str]], long: set[str]) -> list[str]:
    covered = long | {name for name, outcome in results if outcome != "skipped" or name in MAY_SKIP}
    return sorted(expected - covered - {name.partition("[")[0] for name in covered})


def describe_omitted(names: list[str]) -> str:
    python = sum(name.startswith("tests.") for name in names)
    unit = sum("." in name for name in names) - python
    return f"""Left out: {python} Python cases, and {len(names) - python - unit} test programs and simulator runs with {unit} unit cases.
  scripts/test --all    the other unit tests, whole-node simulation, fault injection, upgrades, backends and model clients
  scripts/test --full   what CI runs: also the console, packages, deployments and linters
  scripts/test --asan, --tsan and --long: sanitizers, and the suites that take hours"""


def main() -> None:
    if len(sys.argv) < 3 or sys.argv[3:] not in ([], ["--partial"]):
        sys.exit(__doc__)
    build, partial = sys.argv[2], len(sys.argv) > 3
    results = []
    for directory in sorted(Path(sys.argv[1]).glob("*/*/")):
        found = [outcome for report in directory.glob("*.xml") for outcome in outcomes(report)]
        print(f"{directory.parent.name:8} {directory.name:7} {len(found):5} cases")
        results += found
    missing = missing_cases(written_cases(ROOT) | registered_cases(build), results, set() if partial else registered_cases(build, "long"))
    for name, outcome in results:
        if outcome != "passed":
            print(f"{outcome}: {name}")
    for report in sorted(Path(sys.argv[1]).glob("*/pytest/*.xml")):
        for line in failure_lines(report):
            print(f"  {line}")
    totals = Counter(outcome for _, outcome in results)
    print(f"{totals['passed']} passed, {totals['failed']} failed, {totals['skipped']} skipped")
    if partial:
        print(describe_omitted(missing))
    elif missing:
        sys.exit("\n".join(f"no tier runs {name}" for name in missing))


if __name__ == "__main__":
    main()
