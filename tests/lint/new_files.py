"""Runs clang-format, clang-tidy, ruff and (except on tests) mypy on files added after the first release.

usage: python3 -m tests.lint.new_files BUILD [--all] [--fix]

first_release.txt lists the older files. clang-tidy reads the files that changed in the day before the last commit, or since. Its clean
results are cached in ~/.cache/kraken-lint or $KRAKEN_LINT_CACHE, keyed by the file, its project headers and its command. With --all it reads
every file, and ignores the cache.
--fix formats the files in place."""

import concurrent.futures
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

from cmake import unity

CPP = (".cc", ".h")
TIDY = "clang-tidy-19"
FORMAT = "clang-format-19"
RECENT_SECONDS = 24 * 3600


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


def recently_changed(root: Path, paths: list[Path]) -> list[Path]:
    """All of them if the checks changed, or if the clone's history is too short to tell."""

    def git(*words: str) -> list[str]:
        return subprocess.check_output(["git", "-C", root, *words], text=True).splitlines()

    since = int(git("log", "-1", "--format=%ct")[0]) - RECENT_SECONDS
    base = git("rev-list", "-1", "--first-parent", f"--min-age={since}", "HEAD")
    if not base:
        return paths
    changed = {root / name for name in git("diff", "--name-only", *base, "--") + git("ls-files", "--others", "--exclude-standard")}
    return [path for path in paths if changed & {path, root / ".clang-tidy"}]


def is_python(path: Path) -> bool:
    if path.suffix == ".py":
        return True
    with path.open("rb") as file:
        return path.suffix == "" and file.readline().startswith(b"#!/usr/bin/env python3")


def commands(root: Path, build: Path) -> dict[str, dict[str, str]]:
    """By file, as the build compiles it, without what only makes machine code. Files that are compiled as one have that one's command."""
    out = {}
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        entry["command"] = re.sub(r" -(flto=\S+|mllvm \S+|fprofile-use=\S+|Wno-profile-\S+|Wno-backend-plugin)", "", entry["command"])
        entry["command"] = re.sub(r" -o \S+ -c \S+", "", entry["command"])
        path = Path(entry["file"]).resolve()
        grouped = path.is_relative_to(build / "unity")
        for name in re.findall(r'#include "(.+[.]cc)"', path.read_text(encoding="utf-8")) if grouped else [path]:
            out[str(root / name)] = entry
    return out


def commands_of_headers(headers: set[Path], checked: list[Path], known: dict[str, dict[str, str]]) -> dict[Path, dict[str, str]]:
    """For each header that no checked file includes, the command of another file that does."""
    unseen = headers.difference(*map(unity.headers_of, checked))
    sources = [path for path in map(Path, known) if path.is_file()]
    return {header: known[str(path)] for path in reversed(sources) for header in sorted(unseen & unity.headers_of(path))}


def key_of(path: Path, root: Path, entry: dict[str, str]) -> str:
    """Of what clang-tidy would say of it, wherever the tree is."""
    portable = entry["command"].replace(str(root), "")
    inputs = [path, root / ".clang-tidy", Path(__file__), *sorted(unity.headers_of(path))]
    return hashlib.sha256(b"\0".join([portable.encode(), *(file.read_bytes() for file in inputs)])).hexdigest()


def compiled_alike(paths: list[Path], known: dict[str, dict[str, str]]) -> list[list[Path]]:
    """Groups that can be one translation unit: most of clang-tidy's time goes to the headers."""
    alike: dict[str, list[Path]] = {}
    for path in paths:
        alike.setdefault(known[str(path)]["command"] + str(path.parent), []).append(path)
    return [[source.path for source in group] for some in alike.values() for group in unity.groups(some)]


def tidy(group: list[Path], root: Path, build: Path, known: dict[str, dict[str, str]], headers: set[Path]) -> str:
    """What clang-tidy says of them, and of those `headers` that they include; empty if they are good."""
    entry = known[str(group[0])]
    source = group[0]
    if len(group) > 1 or source.suffix == ".h":
        text = "".join(f'#include "{path.relative_to(root)}"\n' for path in group if path.suffix == ".h")
        text += unity.unit_text([unity.parse(path) for path in group if path.suffix != ".h"])
        source = build / "lint" / f"{hashlib.sha256(text.encode()).hexdigest()[:16]}.cc"
        source.parent.mkdir(exist_ok=True)
        source.write_text(text, encoding="utf-8")
    words = shlex.split(entry["command"])[1:]
    reported = headers.intersection(header for path in group for header in unity.headers_of(path)).union(group)
    names = "|".join(re.escape(str(path.relative_to(root))) for path in reported)
    options = [TIDY, "--quiet", f"--config-file={root}/.clang-tidy", f"--header-filter=/({names})$", source]
    code, said = run(*options, "--", *words, cwd=Path(entry["directory"]))
    if code == 0:
        return ""
    if len(group) == 1:
        return said
    # Whose it is, and whether it is there without the others.
    return "\n".join(said for path in group if (said := tidy([path], root, build, known, headers)))


def main() -> None:
    words = [word for word in sys.argv[1:] if word not in ("--all", "--fix")]
    if len(words) != 1:
        sys.exit(__doc__)
    root, build = unity.ROOT, Path(words[0]).resolve()
    fix, everything = "--fix" in sys.argv, "--all" in sys.argv
    cache = Path(os.environ.get("KRAKEN_LINT_CACHE", Path.home() / ".cache" / "kraken-lint"))
    names = new_files(root)
    sources = [root / name for name in names if name.endswith(CPP)]
    scripts = [root / name for name in names if is_python(root / name)]
    problems = []
    if sources:
        code, said = run(FORMAT, *(["-i"] if fix else ["--dry-run", "-Werror"]), *sources)
        problems += [said] if code != 0 else []
    known = commands(root, build)
    compiled = [path for path in sources if path.suffix == ".cc" and str(path) in known]
    problems += [f"{path}: no target compiles it, so clang-tidy cannot read it" for path in sources if path.suffix == ".cc" and path not in compiled]
    headers = {path for path in sources if path.suffix == ".h"}
    selected = set(sources if everything else recently_changed(root, sources))
    checked = [path for path in compiled if path in selected]
    alone = commands_of_headers(headers & selected, checked, known)
    known |= {str(path): entry for path, entry in alone.items()}
    keys = {path: cache / key_of(path, root, known[str(path)]) for path in [*checked, *alone]}
    groups = compiled_alike([path for path in keys if everything or not keys[path].exists()], known)
    cache.mkdir(parents=True, exist_ok=True)
    os.environ["GLIBC_TUNABLES"] = "glibc.malloc.hugetlb=1"  # huge pages, as scripts/lib.sh gives the compiler
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for group, said in zip(groups, pool.map(lambda group: tidy(group, root, build, known, headers), groups), strict=True):
            if said:
                problems.append(said)
            else:
                for path in group:
                    keys[path].touch()
    if scripts:
        code, said = run(sys.executable, "-m", "ruff", "check", *(["--fix"] if fix else []), *scripts, cwd=root)
        problems += [said] if code != 0 else []
    typed = [path for path in scripts if "tests" not in path.relative_to(root).parts]
    if typed:
        code, said = run(sys.executable, "-m", "mypy", "--scripts-are-modules", "--ignore-missing-imports", *typed, cwd=root)
        problems += [said] if code != 0 else []
    print("\n".join(problems))
    print(f"{len(sources)} C++ files and {len(scripts)} scripts are new; clang-tidy covered {len(selected)}; {len(problems)} problems")
    sys.exit(1 if problems else 0)


if __name__ == "__main__":
    main()
