"""Replace the results in docs/performance.md with those of one run of `scripts/bench --json FILE`."""

import argparse
import json
import sys
from pathlib import Path

from bench.page.render import replace_results
from tests.harness import ROOT

PAGE = ROOT / "docs/performance.md"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python3 -m bench.page", description=__doc__)
    parser.add_argument("file", type=Path, metavar="FILE")
    path = parser.parse_args().file
    try:
        PAGE.write_text(replace_results(PAGE.read_text(encoding="utf-8"), json.loads(path.read_bytes())), encoding="utf-8")
    except (OSError, ValueError) as error:
        sys.exit(f"error: cannot publish {path}: {error}")


if __name__ == "__main__":
    main()
