"""Runs sample tests under the repository's pytest configuration and checks how they are reported."""

import os
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from tests.support.harness import ROOT

IMPORTS = "import http.server, subprocess, threading, time, pytest\nfrom tests.support.harness import *\n"


def run_sample(directory: Path, source: str, *options: str, ci: str = "") -> subprocess.CompletedProcess[str]:
    sample = directory / "test_sample.py"
    sample.write_text(IMPORTS + textwrap.dedent(source))
    command = [sys.executable, "-m", "pytest", "-c", "pytest.ini", "-o", f"cache_dir={directory}/cache", *options, str(sample)]
    return subprocess.run(command, cwd=ROOT, env={**os.environ, "CI": ci}, capture_output=True, text=True, check=False)


def test_an_exception_in_a_thread_fails_only_its_test(tmp_path: Path) -> None:
    source = """
        def test_thread():
            thread = threading.Thread(target=lambda: 1 / 0)
            thread.start()
            thread.join()

        def test_handler():
            class Handler(http.server.BaseHTTPRequestHandler):
                def do_GET(self):
                    raise LookupError
            with MockServer(("127.0.0.1", 0), Handler) as server:
                server.daemon_threads = False
                threading.Thread(target=server.handle_request).start()
                assert not answers(*server.server_address, "/")

        def test_next():
            pass
    """
    result = run_sample(tmp_path, source)
    assert result.returncode == 1 and "2 failed, 1 passed" in result.stdout, result.stdout
    assert "ZeroDivisionError" in result.stdout and "LookupError" in result.stdout


@pytest.mark.parametrize(("ci", "code", "summary"), [("", 0, "4 skipped"), ("true", 1, "2 failed, 2 errors")], ids=["local", "ci"])
def test_a_missing_prerequisite_is_skipped_or_fails_in_ci(tmp_path: Path, ci: str, code: int, summary: str) -> None:
    source = """
        def test_require():
            require(False, "needs a tape drive")

        def test_skip():
            pytest.skip("skipped directly")

        @pytest.mark.needs("no-such-program")
        def test_marker():
            pass
    """
    module = tmp_path / "test_module.py"
    module.write_text("import pytest\npytest.importorskip('no_such_module')\n")
    result = run_sample(tmp_path, source, "--continue-on-collection-errors", str(module), ci=ci)
    assert result.returncode == code and summary in result.stdout, result.stdout
    assert "needs a tape drive" in result.stdout and "no-such-program is not installed" in result.stdout


def test_a_hanging_test_times_out_and_leaves_no_process(tmp_path: Path) -> None:
    source = f"""
        @pytest.mark.timeout(3, func_only=True)
        def test_hang():
            subprocess.run("sleep 100 & echo $! >{tmp_path}/orphan", shell=True)
            time.sleep(100)
    """
    result = run_sample(tmp_path, source, "-n", "1")
    assert result.returncode == 1 and "Timeout (>3.0s)" in result.stdout, result.stdout
    assert not Path("/proc", (tmp_path / "orphan").read_text().strip()).exists()


def test_the_harness_imports_with_only_the_standard_library() -> None:
    names = [path.stem for path in (ROOT / "tests/support/harness").glob("*.py") if not path.stem.startswith(("_", "test_", "plugin"))]
    subprocess.run([sys.executable, "-S", "-c", "; ".join(f"import tests.support.harness.{name}" for name in names)], cwd=ROOT, check=True)


def test_a_shared_cluster_lasts_until_a_test_fails_or_a_process_exits(tmp_path: Path, kraken: str) -> None:
    source = """
        from tests.conftest import build, cluster, kraken, pool, tools
        pytestmark = pytest.mark.shared(profile=Cluster)
        seen = []

        @pytest.mark.parametrize("step", ["first", "fails", "kills", "last"])
        def test_step(cluster, step):
            assert cluster.nodes[0].alive()
            seen.append(cluster)
            assert step != "fails"
            if step == "kills":
                cluster.nodes[0].kill()
            if step == "last":
                assert [seen.index(one) for one in seen] == [0, 0, 2, 3]
                for kept in seen[1:3]:
                    subprocess.run(["rm", "-r", kept.folder], check=True)
    """
    result = run_sample(tmp_path, source, f"--kraken={kraken}")
    assert "1 failed, 3 passed, 1 error" in result.stdout and "shared cluster exited" in result.stdout, result.stdout
