"""The table and the JSON file of a run."""

import json
import statistics
from pathlib import Path
from typing import Any

from bench.figure import Figure

COLUMNS = "{:<46} {:<6} {:>9} {:>9} {:>9}  {:<32} {:>7}  {:<10} {}"


def json_row(figure: Figure) -> dict[str, Any]:
    return {
        "figure": figure.name,
        "unit": figure.unit,
        "min": min(figure.values, default=None),
        "median": statistics.median(figure.values) if figure.values else None,
        "max": max(figure.values, default=None),
        "value": figure.summary(figure.values) if figure.values else None,
        "peer": figure.peer,
        "peer_median": figure.peer_summary,
        "ratio": figure.ratio,
        "bar": figure.target,
        "at_most": figure.at_most,
        "met": figure.met,
        "within_spread": figure.is_within_spread,
        "values": list(figure.values),
        "peer_values": list(figure.peer_values),
        "note": figure.note,
    }


def is_miss(row: dict[str, Any]) -> bool:
    return (row["met"] is False and not row["within_spread"]) or not row["values"]


def number(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value:.0f}" if value >= 1000 else f"{value:.4g}"


def table_row(figure: Figure) -> str:
    row = json_row(figure)
    spread = [number(row[key]) for key in ("min", "median", "max")]
    peer = f"{figure.peer} {number(figure.peer_summary)}" if figure.peer else ""
    ratio = "" if figure.ratio is None else f"{figure.ratio:.2f} x"
    target = "" if figure.target is None else f"{'<=' if figure.at_most else '>='} {number(figure.target)}{' x' if figure.peer else ''}"
    verdict = {None: "", True: "met", False: "MISSED"}[figure.met] if figure.values else f"NOT MEASURED: {figure.note}"
    if figure.is_within_spread:
        verdict = f"{verdict.lower()}, within the spread"
    return COLUMNS.format(figure.name, figure.unit, *spread, peer, ratio, target, verdict).rstrip()


class Report:
    """Prints and saves each figure as it arrives, so that an interrupted run keeps its results."""

    def __init__(self, json_path: Path | None, run: dict[str, str]) -> None:
        self.json_path, self.run = json_path, run
        self.rows: list[dict[str, Any]] = []
        self._save()
        print(COLUMNS.format("figure", "unit", "min", "median", "max", "compared with", "ratio", "target", "").rstrip(), flush=True)

    def add(self, benchmark: str, figure: Figure) -> None:
        self.rows.append(json_row(figure) | {"benchmark": benchmark, "run": self.run})
        self._save()
        print(table_row(figure), flush=True)

    def misses(self) -> list[str]:
        """The figures that missed their target in every run, or were not measured."""
        return [row["figure"] for row in self.rows if is_miss(row)]

    def _save(self) -> None:
        if self.json_path:
            self.json_path.write_text(json.dumps(self.rows, indent=1), encoding="utf-8")
