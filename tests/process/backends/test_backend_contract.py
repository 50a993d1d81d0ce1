"""Runs the backend contract suite against third-party servers instead of our mocks. The first run downloads them."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.harness import ROOT
from tests.support.harness.tools import Tools


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("backend", [pytest.param("hdfs", marks=pytest.mark.needs("java", "mvn")), pytest.param("gcs", marks=pytest.mark.needs("go"))])
def test_contract(tools: Tools, tmp_path: Path, backend: str) -> None:
    report = tmp_path / "report.json"
    suite = [tools.unit_storage_backend, f"--gtest_filter=Backend/*/{backend}*", f"--gtest_output=json:{report}"]
    subprocess.run([sys.executable, ROOT / f"tests/support/servers/{backend}.py", "--", *suite], check=True)
    results = [case["result"] for group in json.loads(report.read_text())["testsuites"] for case in group["testsuite"]]
    assert "COMPLETED" in results, "the filter matches no test"
