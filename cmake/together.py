#!/usr/bin/env python3
"""Which source files can be compiled as one: together.py LIST

A file by itself spends most of its compilation on headers and templates that its neighbours need as well. Files can share
a translation unit if no name that one keeps to itself means something else in another. LIST has a line for each target,
its name and its sources with semicolons between; the groups come out as CMake commands (together.cmake). The linters use
the same groups (tests/lint/new_files.py)."""

import re
import sys
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

FILES_MAX = 8  # of one group: more win little, and leave a processor without work at the end

ALIAS = re.compile(r"(?:using|namespace)\s+(\w+)\s*=")
USING = re.compile(r"using\s+[\w:]*::(\w+);")
TYPE = re.compile(r"(?:struct|class|enum|union)\s+(?:class\s+)?(\w+)")
MEMBER = re.compile(r"\w::~?\w+\s*$")  # defined here, declared in a class
NESTED = re.compile(r"using\s+(\w+)\s*=.*::\1;")  # a class's own type takes the place of whatever has its name in a later header
LAST_WORD = re.compile(r"(\w+)\s*$")
NO_NAME = re.compile(r"(TEST\w*|TYPED_TEST\w*|INSTANTIATE\w*|template|extern|using namespace|namespace(?!\s+\w+\s*=))\b")


@dataclass
class Names:
    """What is declared outside of functions and classes."""

    own: set[str] = field(default_factory=set)  # seen by one file alone
    shared: set[str] = field(default_factory=set)
    aliases: dict[str, str] = field(default_factory=dict)  # may stand twice if they say the same
    hides: bool = False

    def add(self, other: "Names") -> None:
        self.own |= other.own
        self.shared |= other.shared
        self.aliases |= other.aliases

    def clash(self, other: "Names") -> bool:
        if self.hides or other.hides:
            return True
        for one, two in ((self, other), (other, self)):
            if one.own & (two.own | two.shared | two.aliases.keys()) or one.aliases.keys() & two.shared:
                return True
        return any(other.aliases.get(name, said) != said for name, said in self.aliases.items())


def names_of(text: str) -> Names:
    """By the first column, where clang-format leaves what stands in a namespace."""
    out = Names()
    anonymous = False
    for line in text.splitlines():
        if line.startswith("namespace {"):
            anonymous = True
        elif re.match(r"}\s*// namespace$", line):
            anonymous = False
        if not line[:1].isalpha() or NO_NAME.match(line):
            continue
        if alias := ALIAS.match(line) or USING.match(line):
            out.aliases[alias[1]] = line.split("//")[0].strip()
            out.hides |= bool(NESTED.match(line))
        elif of_type := TYPE.match(line):
            out.own.add(of_type[1])
        else:
            head = re.split(r"[({=;\[]", line, maxsplit=1)[0]
            name = LAST_WORD.search(head)
            if name and not MEMBER.search(head):
                (out.own if anonymous or line.startswith("static ") else out.shared).add(name[1])
    return out


def groups(files: Iterable[Path]) -> list[list[Path]]:
    """Each file joins the first group that has room and no clash with it."""
    out: list[tuple[list[Path], Names]] = []
    for path in files:
        names = names_of(path.read_text(encoding="utf-8"))
        for members, taken in out:
            if len(members) < FILES_MAX and not taken.clash(names):
                members.append(path)
                taken.add(names)
                break
        else:
            out.append(([path], names))
    return [members for members, _ in out]


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    targets: dict[str, list[str]] = {}
    for line in Path(sys.argv[1]).read_text(encoding="utf-8").splitlines():
        target, *sources = line.split(";")
        for source in sources:
            targets.setdefault(source, []).append(target)
    print(f'set(kraken_together_sources "{";".join(targets)}")')
    # Files that are in the same targets, so that a group is whole in each of them.
    alike: dict[str, list[Path]] = {}
    for source, names in targets.items():
        alike.setdefault(";".join(names), []).append(Path(source))
    for joined, paths in alike.items():
        for members in groups(paths):
            if len(members) > 1:
                print(f'kraken_together("{joined}" "{";".join(map(str, members))}")')


if __name__ == "__main__":
    main()
