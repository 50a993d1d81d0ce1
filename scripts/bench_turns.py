"""Rates that are held against each other. A shared host changes its speed by a quarter within seconds, so they take short turns."""

import statistics
from collections.abc import Callable, Sequence

TURN_SECONDS = 0.5


def in_turns(measures: Sequence[Callable[[float], float]], runs: int, seconds: float) -> list[list[float]]:
    """Each is given the seconds that it may take. For each the value of every run: the mean of its turns, in which the first changes."""
    turns = max(round(seconds / TURN_SECONDS), 1)
    values: list[list[float]] = [[] for _ in measures]
    for turn in range(runs * turns):
        for found, measure in list(zip(values, measures, strict=True))[:: -1 if turn % 2 else 1]:
            found.append(measure(seconds / turns))
    return [[statistics.mean(found[run * turns : (run + 1) * turns]) for run in range(runs)] for found in values]
