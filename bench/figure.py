"""A measured figure and its verdict."""

import statistics
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass

Summary = Callable[[Sequence[float]], float]

RELEASE_TOLERANCE = 0.9


@dataclass(frozen=True)
class Figure:
    """One value per run. A figure without values could not be measured, and `note` says why.

    With a peer, `target` bounds the ratio of the two sides' summaries. Without one it bounds the summary itself, which
    suits only quantities that do not depend on the host's speed, such as bytes and counts.
    """

    name: str
    unit: str
    values: Sequence[float]
    peer_values: Sequence[float] = ()
    _: KW_ONLY
    peer: str | None = None
    target: float | None = None
    at_most: bool = False
    summary: Summary = statistics.median
    note: str = ""

    @property
    def peer_summary(self) -> float | None:
        return self.summary(self.peer_values) if self.peer_values else None

    @property
    def ratio(self) -> float | None:
        return self.summary(self.values) / self.peer_summary if self.values and self.peer_summary else None

    @property
    def met(self) -> bool | None:
        """None if there is no target or no measurement. A ratio that cannot be formed is a miss."""
        if self.target is None or not self.values:
            return None
        value = self.ratio if self.peer else self.summary(self.values)
        if value is None:
            return False
        return value <= self.target if self.at_most else value >= self.target

    @property
    def is_within_spread(self) -> bool:
        """Whether some runs met the target and others missed it, so that another median may fall on either side."""
        if self.met is None or self.summary is not statistics.median or (self.peer and not all(self.peer_values or [0])):
            return False
        divisors = self.peer_values if len(self.peer_values) == len(self.values) else [self.peer_summary or 1] * len(self.values)
        runs = [value / divisor for value, divisor in zip(self.values, divisors, strict=True)]
        return self.target is not None and min(runs) < self.target < max(runs)


def versus_release(name: str, unit: str, sides: Sequence[Sequence[float]], *, at_most: bool = False, summary: Summary = statistics.median) -> Figure:
    """Judge this build's values (the first side) against the released binary's. Pass `at_most` if less is better."""
    ours, released = sides
    target = 1 / RELEASE_TOLERANCE if at_most else RELEASE_TOLERANCE
    return Figure(name, unit, ours, released, peer="released", target=target, at_most=at_most, summary=summary)
