"""Interleaved sampling. A shared host's speed can drift by a quarter within seconds, so the sides of a comparison alternate."""

import statistics
import time
from collections.abc import Callable, Mapping, Sequence

SLICE_SECONDS = 0.5


def interleave[Side, Sample](measure: Callable[[Side], Sample], sides: Sequence[Side], runs: int) -> list[list[Sample]]:
    """Measure each side once per run, in the order AB, BA, AB and so on. Returns the samples of each side."""
    samples: list[list[Sample]] = [[] for _ in sides]
    order = list(zip(sides, samples, strict=True))
    for _ in range(runs):
        for side, taken in order:
            taken.append(measure(side))
        order.reverse()
    return samples


def interleave_slices[Side](measure: Callable[[Side, float], float], sides: Sequence[Side], runs: int, seconds: float) -> list[list[float]]:
    """Like `interleave`, but a run of `seconds` is the mean of short slices. `measure` is passed the length of a slice."""
    slices = max(round(seconds / SLICE_SECONDS), 1)
    return means(interleave(lambda side: measure(side, seconds / slices), sides, runs * slices), slices)


def means(sides: Sequence[Sequence[float]], count: int) -> list[list[float]]:
    """Average every `count` consecutive samples of each side."""
    return [[statistics.mean(samples[start : start + count]) for start in range(0, len(samples), count)] for samples in sides]


def column(sides: Sequence[Sequence[Mapping[str, float]]], key: str) -> list[list[float]]:
    """Select one field from each side's samples."""
    return [[sample[key] for sample in samples] for samples in sides]


def timed(work: Callable[[], object]) -> float:
    start = time.monotonic()
    work()
    return time.monotonic() - start
