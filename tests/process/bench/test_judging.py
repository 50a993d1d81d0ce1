"""Verdicts and sampling."""

import pytest

from bench.figure import Figure, versus_release
from bench.report import is_miss, json_row, table_row
from bench.sampling import interleave, interleave_slices


@pytest.mark.parametrize(
    ("values", "at_most", "met"), [([1, 5, 90], True, True), ([1, 6, 6], True, False), ([1, 5, 5], False, True), ([4, 4, 90], False, False)]
)
def test_without_a_peer_the_median_is_judged(values: list[float], at_most: bool, met: bool) -> None:
    assert Figure("f", "MB", values, target=5, at_most=at_most).met is met


@pytest.mark.parametrize("host_speed", [0.001, 1, 1000])
@pytest.mark.parametrize(("ratio", "at_most", "met"), [(0.91, False, True), (0.89, False, False), (1.10, True, True), (1.12, True, False)])
def test_a_verdict_against_the_release_does_not_depend_on_the_host(host_speed: float, ratio: float, at_most: bool, met: bool) -> None:
    assert versus_release("f", "ms", [[ratio * host_speed], [host_speed]], at_most=at_most).met is met


def test_the_summary_applies_to_both_sides() -> None:
    assert Figure("f", "s", [1, 1, 6], [2, 2, 3], peer="etcd", summary=max).ratio == 2


@pytest.mark.parametrize("peer_values", [[], [0]])
def test_a_peer_without_a_result_is_a_miss(peer_values: list[float]) -> None:
    assert Figure("f", "1/s", [5000], peer_values, peer="etcd", target=3).met is False


@pytest.mark.parametrize(
    ("values", "peer_values", "is_within"),
    [([7, 9, 15], [10, 10, 10], True), ([7, 8, 9], [10, 10, 10], False), ([5, 10, 40], [10, 20, 80], False), ([7, 9, 15], [10], True), ([7, 9, 15], [0], False)],
)
def test_a_verdict_is_within_the_spread_if_runs_disagree(values: list[float], peer_values: list[float], is_within: bool) -> None:
    figure = Figure("f", "MB/s", values, peer_values, peer="nginx", target=0.95)
    assert figure.is_within_spread is is_within
    assert table_row(figure).endswith("missed, within the spread" if is_within else "MISSED")
    assert is_miss(json_row(figure)) is not is_within


def test_zero_is_a_target() -> None:
    assert Figure("syncs", "", [1], target=0, at_most=True).met is False


def test_the_sides_take_turns_going_first() -> None:
    clock = iter(range(6))
    assert interleave(lambda side: f"{side}{next(clock)}", "ab", 3) == [["a0", "a3", "a4"], ["b1", "b2", "b5"]]


def test_slices_cancel_a_steady_drift() -> None:
    clock = iter(range(8))
    assert interleave_slices(lambda _, seconds: next(clock) * seconds, "ab", runs=2, seconds=1) == [[0.75, 2.75], [0.75, 2.75]]
