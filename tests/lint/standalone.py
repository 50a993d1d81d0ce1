"""Checks that each source file compiles alone, as the dev preset and an editor need. A unity build hides missing includes.

usage: python3 -m tests.lint.standalone BUILD [FILE...]"""

import os
import shlex
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cmake.unity import ROOT
from tests.lint.new_files import commands, run


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    known = commands(ROOT, Path(sys.argv[1]).resolve())
    grouped = [name for name, entry in known.items() if Path(name) != Path(entry["file"]).resolve()]
    names = [str(Path(name).resolve()) for name in sys.argv[2:]] or grouped
    if unknown := set(names) - set(known):
        sys.exit(f"no target compiles {', '.join(sorted(unknown))}")

    def fails(name: str) -> bool:
        code, output = run(*shlex.split(known[name]["command"]), "-fsyntax-only", name, cwd=Path(known[name]["directory"]))
        print(output, end="", flush=True)
        return code != 0

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        failures = sum(pool.map(fails, names))
    print(f"{failures} of {len(names)} files do not compile alone")
    sys.exit(1 if failures else 0)


if __name__ == "__main__":
    main()
