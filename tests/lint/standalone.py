"""Checks that each source file compiles alone, as the dev preset and an editor need. A unity build hides missing includes.

usage: python3 -m tests.lint.standalone BUILD [FILE...]"""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.lint.new_files import run
from tests.lint.units import ROOT, includes_of, units_of


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    known = {str(path): unit for unit in units_of(Path(sys.argv[1]).resolve()) for path in includes_of(unit.file, ROOT) if path.suffix == ".cc"}
    names = [str(Path(name).resolve()) for name in sys.argv[2:]] or list(known)
    if unknown := set(names) - set(known):
        sys.exit(f"no target compiles {', '.join(sorted(unknown))}")

    def fails(name: str) -> bool:
        code, output = run(*known[name].command, "-fsyntax-only", name, cwd=known[name].directory)
        print(output, end="", flush=True)
        return code != 0

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        failures = sum(pool.map(fails, names))
    print(f"{failures} of {len(names)} files do not compile alone")
    sys.exit(1 if failures else 0)


if __name__ == "__main__":
    main()
