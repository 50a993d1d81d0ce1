"""Runs clang-format, clang-tidy, ruff and (except on tests) mypy on files added after the first release.

usage: python3 -m tests.lint.new_files BUILD [--fix]

first_release.txt lists the older files. BUILD is that of the preset `lint`, which scripts/test --lint prepares. clang-tidy reads the build's
translation units. Its clean results are cached in ~/.cache/kraken-lint or $KRAKEN_LINT_CACHE, keyed by the unit's files and its command.
--fix formats the files in place."""

import concurrent.futures
import hashlib
import os
import re
import subprocess
import sys
from pathlib import Path

from tests.lint.units import ROOT, Unit, files_read, units_of

CPP = (".cc", ".h")
TIDY = "clang-tidy-22"
FORMAT = "clang-format-22"
FINDING = re.compile(r"^(?=\S+:\d+:\d+: error: )", re.MULTILINE)


def run(*words: str | Path, cwd: Path | None = None) -> tuple[int, str]:
    done = subprocess.run([str(word) for word in words], cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return done.returncode, done.stdout


def new_files(root: Path) -> list[str]:
    """Committed or not, as long as git does not ignore them."""
    old = (Path(__file__).parent / "first_release.txt").read_text(encoding="utf-8").splitlines()
    code, present = run("git", "-C", root, "ls-files", "--cached", "--others", "--exclude-standard")
    if code != 0:
        sys.exit(f"git cannot list the files of {root}: {present}")
    return sorted(name for name in set(present.splitlines()) - set(old) if (root / name).is_file())


def is_python(path: Path) -> bool:
    if path.suffix == ".py":
        return True
    with path.open("rb") as file:
        return path.suffix == "" and file.readline().startswith(b"#!/usr/bin/env python3")


def key_of(unit: Unit, root: Path, checked: set[Path]) -> str:
    """Of what clang-tidy would say about the unit, wherever the tree is."""
    inputs = sorted(files_read(unit.file, root))
    settings = [TIDY, *unit.command, *(str(path) for path in inputs if path in checked)]
    contents = [path.read_bytes() for path in [root / ".clang-tidy", Path(__file__), *inputs]]
    return hashlib.sha256(b"\0".join([" ".join(settings).replace(str(root), "").encode(), *contents])).hexdigest()


def tidy(unit: Unit, root: Path, checked: set[Path]) -> str:
    """What clang-tidy finds in the `checked` files of the unit, and any error of the compiler. Empty if they are good."""
    options = [TIDY, "--quiet", f"--config-file={root}/.clang-tidy", "--header-filter=.*", unit.file]
    code, said = run(*options, "--", *unit.command[1:], cwd=unit.directory)
    findings = FINDING.split(said)[1:]
    if code != 0 and (not findings or "[clang-diagnostic-" in said):
        return said or f"{TIDY} exited with {code} on {unit.file}"
    return "".join(finding for finding in findings if (unit.directory / finding.partition(":")[0]).resolve() in checked)


def tidy_all(root: Path, build: Path, checked: set[Path]) -> list[str]:
    units = units_of(build)
    unread = checked.difference(*(files_read(unit.file, root) for unit in units))
    problems = [f"{path}: no target compiles it, so clang-tidy cannot read it" for path in sorted(unread)]
    cache = Path(os.environ.get("KRAKEN_LINT_CACHE", Path.home() / ".cache" / "kraken-lint"))
    cache.mkdir(parents=True, exist_ok=True)

    def check(unit: Unit) -> str:
        stamp = cache / key_of(unit, root, checked)
        said = "" if stamp.exists() else tidy(unit, root, checked)
        if not said:
            stamp.touch()
        return said

    os.environ["GLIBC_TUNABLES"] = "glibc.malloc.hugetlb=1"  # huge pages, as scripts/lib.sh gives the compiler
    with concurrent.futures.ThreadPoolExecutor(os.process_cpu_count()) as pool:
        return problems + list(filter(None, pool.map(check, units)))


def main() -> None:
    words = [word for word in sys.argv[1:] if word != "--fix"]
    if len(words) != 1:
        sys.exit(__doc__)
    root, build, fix = ROOT, Path(words[0]).resolve(), "--fix" in sys.argv
    names = new_files(root)
    sources = [root / name for name in names if name.endswith(CPP)]
    scripts = [root / name for name in names if is_python(root / name)]
    problems = []
    if sources:
        code, said = run(FORMAT, *(["-i"] if fix else ["--dry-run", "-Werror"]), *sources)
        problems += [said] if code != 0 else []
    problems += tidy_all(root, build, set(sources))
    if scripts:
        code, said = run(sys.executable, "-m", "ruff", "check", *(["--fix"] if fix else []), *scripts, cwd=root)
        problems += [said] if code != 0 else []
    typed = [path for path in scripts if "tests" not in path.relative_to(root).parts]
    if typed:
        code, said = run(sys.executable, "-m", "mypy", "--scripts-are-modules", "--ignore-missing-imports", *typed, cwd=root)
        problems += [said] if code != 0 else []
    print("\n".join(problems))
    print(f"{len(sources)} C++ files and {len(scripts)} scripts are new; {len(problems)} problems")
    sys.exit(1 if problems else 0)


if __name__ == "__main__":
    main()
