"""The figures of one run, as the text of table cells."""

from collections.abc import Sequence
from typing import Any

Row = dict[str, Any]

MISSING = "not measured"
NUMERALS = "0123456789.,"
UNITS = {"1/s": "/s", "% of the CPU": "%", "s/GB": " CPU s/GB", "from nodes": "", "per image": "", "pulls": "", "changes": ""}
# A unit's replacement from a thousand on.
LARGER = {"KB": "MB", "MB": "GB", "MB/s": "GB/s", "ms": "s"}


def number(value: float) -> str:
    """Three significant digits."""
    return f"{float(f'{value:.3g}'):,.10g}"


def quantity(value: float, unit: str) -> str:
    if value >= 1000 and unit in LARGER:
        return quantity(value / 1000, LARGER[unit])
    return number(value) + UNITS.get(unit, f" {unit}")


def number_in(text: str) -> str:
    return text.removesuffix(text.lstrip(NUMERALS))


class Run:
    """A second invocation with the same binary, machine and options may repeat benchmarks that failed in the first."""

    def __init__(self, rows: Sequence[Row], repeated: Sequence[Row] = ()) -> None:
        self.identity = rows[0].get("run") if rows else None
        if not self.identity or any(row.get("run") != self.identity for row in rows):
            raise ValueError("the figures must come from exactly one run")
        if not self.identity["commit"]:
            raise ValueError("the measured commit is unknown; commit your changes, rebuild, and do not use --kraken")
        if any(row["run"] | {"started": self.identity["started"]} != self.identity for row in repeated):
            raise ValueError("a repetition needs the same commit, machine and options")
        self.repeated = sorted({row["benchmark"] for row in repeated})
        if not set(self.repeated) <= {row["benchmark"] for row in rows if not row["values"]}:
            raise ValueError("only a benchmark that failed may be repeated")
        self.benchmarks = {row["benchmark"] for row in rows}
        self.rows = {row["figure"]: row for row in (*rows, *repeated) if row["values"]}

    def own(self, figure: str) -> str:
        """Kraken's result, with the range of its samples if they differ from it by over a tenth."""
        row = self.rows.get(figure)
        if row is None:
            return MISSING
        text = quantity(row["value"], row["unit"])
        if row["max"] - row["min"] > row["value"] / 10:
            ends = [quantity(row[end], row["unit"]) for end in ("min", "max")]
            if len({end.lstrip(NUMERALS) for end in (text, *ends)}) == 1:
                ends = [number_in(end) for end in ends]
            text += f" ({ends[0]} to {ends[1]})"
        return text

    def baseline(self, figure: str) -> str:
        row = self.rows.get(figure)
        return MISSING if row is None else quantity(row["peer_median"], row["unit"])
