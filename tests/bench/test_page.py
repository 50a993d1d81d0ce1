"""The generated part of docs/performance.md."""

import pytest

from bench.figure import Figure, versus_release
from bench.page.render import BEGIN, END, replace_results
from bench.page.subjects import FLEETS
from bench.report import json_row
from bench.suites import fleet

RUN = {"started": "2026-01-01T00:00:00Z", "commit": "abc1234", "machine": "a laptop", "options": "--runs 3"}
PAGE = f"before\n{BEGIN}\nstale\n{END}\nafter\n"
SIZE = Figure("size", "MB", [1])


def rows(benchmark, *figures, **run):
    return [json_row(figure) | {"benchmark": benchmark, "run": RUN | run} for figure in figures]


def test_only_the_results_are_replaced():
    measured = rows("push", Figure("push_512mb", "MB/s", [400, 1500, 450], [500], peer="dd", target=0.8), SIZE)
    page = replace_results(PAGE, measured)
    assert page.startswith("before\n") and page.endswith("\nafter\n")
    assert "`scripts/bench --runs 3` at commit abc1234, on one machine: a laptop." in page
    assert "| 450 MB/s (400–1,500) | 0.9× dd | ≥ 0.8× | `push` |" in page
    assert "did not include `tag_put`, " in page
    assert not any(text in page for text in ("stale", "miss", "`size`"))
    assert replace_results(page, measured) == page


def test_every_miss_is_marked_and_none_is_rounded_away():
    results = {"last": (1.1, 1.15), "copies": (3, None), "busy": (92, 80), "unlisted": (2.003, 2)}
    figures = [Figure(f"fleet/64_{key}", "x", [value], target=target, at_most=True) for key, (value, target) in results.items()]
    page = replace_results(PAGE, rows("fleet/64", *figures) + rows("push", Figure("push", "", [])))
    assert "| 1.1 (≤ 1.15) | 3 | **92, miss** (≤ 80) | `fleet/64` |" in page
    assert "| `fleet/64_unlisted` | 2.003× |  | ≤ 2, **miss** |" in page
    assert "| `push` | **not measured** |" in page


def test_labels_and_targets_need_no_knowledge_of_the_benchmarks():
    failures = Figure("scale/failures", "requests", [0], target=0, at_most=True)
    page = replace_results(PAGE, rows("any", failures, Figure("leader_paused_every_shard", "s", [2], target=1, at_most=True)))
    assert "| 0 requests |  | 0 |" in page
    assert "| Leader paused, until every shard accepts writes | 2 s |" in page


def test_the_last_release_is_mentioned_only_for_a_regression():
    def page(seconds):
        return replace_results(PAGE, rows("fleet/cpu", versus_release("fleet/agent_cpu_plain", "s/GB", ([seconds], [2]), at_most=True)))

    assert "| 2 s/GB |  |  |" in page(2)
    assert "| 3 s/GB | 1.5× released | ≤ 1.11×, **miss** |" in page(3)


@pytest.mark.parametrize(
    ("measured", "error"),
    [([], "one run"), ([json_row(SIZE)], "one run"), (rows("a", SIZE) + rows("b", SIZE, started="later"), "one run"), (rows("a", SIZE, commit=""), "commit")],
)
def test_figures_of_mixed_or_unknown_origin_are_rejected(measured, error):
    with pytest.raises(ValueError, match=error):
        replace_results(PAGE, measured)


def test_every_fleet_scenario_has_a_row():
    assert {f"fleet/{scenario.name}" for scenario in fleet.SCENARIOS} <= {name for table in FLEETS.values() for name in table}
