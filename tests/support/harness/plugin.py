"""The pytest plugin: command-line options, scheduling, and the rules that apply to every test."""

import os
import signal
import threading
import traceback
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from tests.support.harness.children import reaping_children
from tests.support.harness.paths import ROOT
from tests.support.harness.prerequisites import require_program

FAILED = pytest.StashKey[bool]()  # on a test item, for fixtures that keep their data after a failure
CPU_BEFORE = pytest.StashKey[float]()
thread_errors: list[str] = []


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("kraken")
    group.addoption("--build", default=str(ROOT / "build/release"), metavar="DIR", help="CMake build directory (default: build/release)")
    group.addoption("--kraken", metavar="BINARY", help="binary to test (default: tools/kraken in the build directory)")
    group.addoption("--update", action="store_true", help="rewrite generated files instead of only comparing them")
    parser.addini("serial_files", "test files whose cases never run in parallel with each other", type="linelist")


def record_thread_error(error: threading.ExceptHookArgs) -> None:
    thread_errors.append(f"Exception in {error.thread}:\n" + "".join(traceback.format_exception(error.exc_value)))


def pytest_configure() -> None:
    # Replaces pytest's threadexception plugin, which keeps only the last exception and hides the test's own failure behind it.
    threading.excepthook = record_thread_error
    if threading.current_thread() is threading.main_thread():  # an xdist worker occasionally is not
        signal.signal(signal.SIGTERM, signal.default_int_handler)  # run the teardowns, as after Ctrl-C


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    serial = config.getini("serial_files")
    # Shared clusters come last, so that they do not idle beside the other tests.
    items.sort(key=lambda item: (bool(item.get_closest_marker("shared")), item.location[0] not in serial, not item.get_closest_marker("slow")))


def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> Any:
    """Hands out one test at a time. The default scheduler sends batches, which would give all slow tests to one worker."""
    from xdist.scheduler import LoadScopeScheduling  # pytest must be the first to import xdist

    class Scheduler(LoadScopeScheduling):
        def _split_scope(self, nodeid: str) -> str:
            file = nodeid.partition("::")[0]
            return file if file in config.getini("serial_files") else nodeid

    return Scheduler(config, log)


def cpu_seconds() -> float:
    """Of this process and the children that it has waited for."""
    return sum(os.times()[:4])


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, Any]:
    item.stash[CPU_BEFORE] = cpu_seconds()
    yield


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None, Any]:
    """For the JUnit report. A cluster that several tests use counts for the last one."""
    yield
    item.user_properties.append(("cpu_seconds", round(cpu_seconds() - item.stash[CPU_BEFORE], 2)))


def pytest_runtest_setup(item: pytest.Item) -> None:
    for marker in item.iter_markers("needs"):
        for program in marker.args:
            require_program(program)


def forbid_skip_in_ci(report: Any) -> None:
    if report.skipped and os.environ.get("CI") and not hasattr(report, "wasxfail"):
        _file, _line, reason = report.longrepr
        report.outcome, report.longrepr = "failed", f"{reason} (CI is set, so no test may be skipped)"


@pytest.hookimpl(hookwrapper=True)
def pytest_make_collect_report() -> Generator[None, Any]:
    forbid_skip_in_ci((yield).get_result())


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any]:
    report = (yield).get_result()
    forbid_skip_in_ci(report)
    while thread_errors:
        if report.failed:
            report.sections.append(("Thread exception", thread_errors.pop(0)))
        else:
            report.outcome, report.longrepr = "failed", thread_errors.pop(0)
    if report.failed:
        item.stash[FAILED] = True


@pytest.fixture(autouse=True)
def no_leftover_processes(request: pytest.FixtureRequest) -> Iterator[None]:
    if request.node.get_closest_marker("shared"):
        request.getfixturevalue("cluster")  # its processes outlive the test
    with reaping_children():
        yield
