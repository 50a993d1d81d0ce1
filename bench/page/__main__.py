"""Replace the results in docs/performance.md and its chart with those of one run of `scripts/bench --json FILE`."""

import argparse
import json
import sys
from pathlib import Path

from bench.page.cells import Run
from bench.page.chart import chart
from bench.page.render import replace_results
from bench.page.tables import BENCHMARKS
from tests.support.harness import ROOT

PAGE = ROOT / "docs/performance.md"
CHART = ROOT / "docs/images/fleet.svg"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python3 -m bench.page", description=__doc__)
    choice = parser.add_mutually_exclusive_group(required=True)
    choice.add_argument("file", type=Path, nargs="?", metavar="FILE")
    choice.add_argument("--list", action="store_true", help="list the benchmarks that the page shows")
    parser.add_argument("--repeated", type=Path, metavar="FILE", help="take the benchmarks that failed from this second run")
    arguments = parser.parse_args()
    path = arguments.file
    if path is None:
        print("\n".join(BENCHMARKS))
        return
    try:
        run = Run(json.loads(path.read_bytes()), json.loads(arguments.repeated.read_bytes()) if arguments.repeated else [])
        for target, content in {PAGE: replace_results(PAGE.read_text(encoding="utf-8"), run), CHART: chart(run)}.items():
            target.write_text(content, encoding="utf-8")
    except (OSError, ValueError) as error:
        sys.exit(f"error: cannot publish {path}: {error}")


if __name__ == "__main__":
    main()
