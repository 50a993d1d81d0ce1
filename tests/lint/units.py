"""The translation units of a configured build, and the files that they read."""

import functools
import json
import re
import shlex
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).absolute().parents[2]
INCLUDE = re.compile(r'^#include "(.+?)"', re.MULTILINE)


@dataclass(frozen=True)
class Unit:
    file: Path  # in a unity build, a generated file that includes the sources
    directory: Path
    command: tuple[str, ...]  # the compiler and its options, without the input and the output


def is_generated(file: Path, build: Path) -> bool:
    """Whether the unit is, or includes, a source file that the build writes."""
    sources = [file, *(file.parent / name for name in INCLUDE.findall(file.read_text(encoding="utf-8")))] if file.exists() else [file]
    return any(source.resolve().is_relative_to(build / "generated") for source in sources)


def units_of(build: Path) -> list[Unit]:
    entries = json.loads((build / "compile_commands.json").read_text(encoding="utf-8"))
    return [
        Unit(Path(entry["file"]), Path(entry["directory"]), tuple(shlex.split(entry["command"].rpartition(" -o ")[0])))
        for entry in entries
        if "kraken_precompiled" not in entry["output"] and not is_generated(Path(entry["file"]), build)
    ]


@functools.cache
def includes_of(path: Path, root: Path) -> frozenset[Path]:
    return frozenset(root / name for name in INCLUDE.findall(path.read_text(encoding="utf-8")) if (root / name).is_file())


def files_read(path: Path, root: Path) -> set[Path]:
    """The file itself, and the project's files that it includes, directly or not."""
    found, pending = {path}, [path]
    while pending:
        new = includes_of(pending.pop(), root) - found
        found |= new
        pending += new
    return found
