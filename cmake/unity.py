#!/usr/bin/env python3
"""Groups source files into unity translation units: unity.py LIST DIRECTORY

Most of the time that a file takes to compile goes to headers and templates that its neighbours need too. Files can share a
translation unit unless a name that is private to one means something else in another. Such a name is given a suffix by a
macro where that is safe; otherwise the files go to different units.

LIST has one line per target: its name and its sources, separated by semicolons. The units are written below DIRECTORY, and
the CMake commands that use them are printed (see unity.cmake)."""

import functools
import re
import sys
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).absolute().parents[1]
FILES_MAX = 32  # larger units save little, and make every edit slower to compile

ALIAS = re.compile(r"(?:using|namespace)\s+(\w+)\s*=")
USING = re.compile(r"using\s+[\w:]*::(\w+);")
TYPE = re.compile(r"(?:struct|class|enum|union)\s+(?:class\s+)?([\w:]+)")
MEMBER = re.compile(r"\w::~?\w+\s*$")  # defined here, declared in a class
LAST_WORD = re.compile(r"(\w+)\s*$")
NO_NAME = re.compile(r"(TEST\w*|TYPED_TEST\w*|INSTANTIATE\w*|template|extern|static_assert|using namespace|namespace(?!\s+\w+\s*=))\b")
INCLUDE = re.compile(r'^#include ([<"](.+?)[>"])', re.MULTILINE)
PROSE = re.compile(r"""'\\?.'|"(?:\\.|[^"\\\n])*"|//.*""")  # literals and comments
FURTHER_CONSTANT = re.compile(r", (k[A-Z]\w*)(?: = |{)")
LOCAL_CONSTANT = re.compile(r"^ +(?:static )?constexpr .*?(\w+)(?: =|[{[])", re.MULTILINE)
QUALIFIED = re.compile(r"(?:\.|->|::)(\w+)")
TEST_SUITE = re.compile(r"^\w*TEST\w*\((\w+)", re.MULTILINE)
CALLED_BY_LIBRARIES = {"operator", "PrintTo", "to_json", "from_json", "format_as", "hash_value", "swap", "begin", "end"}


@functools.cache
def text_of(path: Path) -> str:
    return path.read_text(encoding="utf-8")


@functools.cache
def code_of(path: Path) -> str:
    return PROSE.sub("", text_of(path))


@functools.cache
def words_of(path: Path) -> frozenset[str]:
    return frozenset(re.findall(r"\w+", code_of(path)))


@functools.cache
def includes_of(path: Path) -> frozenset[Path]:
    return frozenset(ROOT / name for _, name in INCLUDE.findall(text_of(path)) if (ROOT / name).is_file())


def headers_of(path: Path) -> set[Path]:
    """The project's headers that the file includes, directly or not."""
    found: set[Path] = set()
    pending = [path]
    while pending:
        new = includes_of(pending.pop()) - found
        found |= new
        pending += new
    return found


@dataclass
class Source:
    """A file and the names that it declares at namespace scope."""

    path: Path
    private: set[str] = field(default_factory=set)
    public: set[str] = field(default_factory=set)
    aliases: dict[str, str] = field(default_factory=dict)  # name -> declaration; identical declarations do not conflict

    def names(self) -> set[str]:
        return self.private | self.public | self.aliases.keys()

    @functools.cached_property
    def used(self) -> set[str]:
        """Names that another file's private declaration would hide or overload, and local constants that would shadow it."""
        declared = {name for header in headers_of(self.path) for name in parse(header).names()}
        code = QUALIFIED.sub("", code_of(self.path))
        return declared.intersection(re.findall(r"\w+", code)) | set(LOCAL_CONSTANT.findall(code))

    def conflicts(self, other: "Source") -> set[str]:
        same_aliases = {name for name, _ in self.aliases.items() & other.aliases.items()}
        overloads = (self.public & other.public) - self.private - other.private
        hidden = (self.private & other.used) | (other.private & self.used)
        return ((self.names() & other.names()) - same_aliases - overloads) | hidden

    def can_rename(self, name: str) -> bool:
        """Whether every use of the word in this file refers to something that the file itself declares."""
        if name not in self.private or name in self.public or name in CALLED_BY_LIBRARIES:
            return False
        code = code_of(self.path)
        if name in QUALIFIED.findall(code) or name in TEST_SUITE.findall(code):
            return False
        return not any(name in words_of(header) for header in headers_of(self.path))

    def fits(self, other: "Source") -> bool:
        return all(self.can_rename(name) or other.can_rename(name) for name in self.conflicts(other))


@functools.cache
def parse(path: Path) -> Source:
    """Relies on the formatting: declarations at namespace scope start in the first column."""
    source = Source(path)
    anonymous = False
    for line in text_of(path).splitlines():
        if line.startswith("namespace {"):
            anonymous = True
        elif re.match(r"}\s*// namespace$", line):
            anonymous = False
        if not line[:1].isalpha() or NO_NAME.match(line):
            continue
        if alias := ALIAS.match(line) or USING.match(line):
            declaration = line.split("//")[0].strip()
            if source.private & set(re.findall(r"\w+", declaration)):
                source.private.add(alias[1])
            else:
                source.aliases[alias[1]] = f"{declaration} {anonymous=}"
        elif of_type := TYPE.match(line):
            source.private.add(of_type[1])
        else:
            head = re.split(r"[({=;\[]", line, maxsplit=1)[0]
            name = LAST_WORD.search(head)
            if name and not MEMBER.search(head):
                (source.private if anonymous or line.startswith("static ") else source.public).update([name[1], *FURTHER_CONSTANT.findall(line)])
    return source


def groups(paths: Iterable[Path]) -> list[list[Source]]:
    """Each file joins the first group that it fits into."""
    result: list[list[Source]] = []
    for source in map(parse, paths):
        for group in result:
            if len(group) < FILES_MAX and all(map(source.fits, group)):
                group.append(source)
                break
        else:
            result.append([source])
    return result


def unit_text(group: list[Source]) -> str:
    """Headers come first, so that no private name or macro of one file can change what another file's headers mean."""
    unconditional = (re.split(r"\n#(?:if|define)", text_of(source.path))[0] for source in group)
    lines = list(dict.fromkeys(f"#include {header}" for code in unconditional for header, _ in INCLUDE.findall(code)))
    for source in group:
        conflicts = {name for other in group if other is not source for name in source.conflicts(other)}
        renamed = sorted(filter(source.can_rename, conflicts))
        lines += [f"#define {name} {name}_in_{source.path.stem}" for name in renamed]
        lines.append(f'#include "{source.path.relative_to(ROOT)}"')
        lines += [f"#undef {name}" for name in renamed]
    return "\n".join(lines) + "\n"


def write_unit(group: list[Source], directory: Path) -> Path:
    """All units have one file name: the optimisation profile identifies private functions by it, and so survives regrouping."""
    path = directory / group[0].path.stem / "unit.cc"
    text = unit_text(group)
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    return path


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    for line in Path(sys.argv[1]).read_text(encoding="utf-8").splitlines():
        target, *paths = line.split(";")
        for group in groups(map(Path, paths)):
            unit = write_unit(group, Path(sys.argv[2]) / target)
            members = ";".join(str(source.path) for source in group)
            print(f'kraken_use_unit({target} "{unit}" "{members}")')


if __name__ == "__main__":
    main()
