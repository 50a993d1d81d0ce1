"""What clang-tidy reports, and when it has to read a unit again."""

import json
import shutil

import pytest

from tests.lint.new_files import TIDY, tidy_all
from tests.lint.units import ROOT


@pytest.mark.full
@pytest.mark.needs(TIDY)
def test_new_files_are_checked_and_older_files_are_not(tmp_path, monkeypatch):
    monkeypatch.setenv("KRAKEN_LINT_CACHE", str(tmp_path / "cache"))
    shutil.copy(ROOT / ".clang-tidy", tmp_path)
    new, old, unused, unit = (tmp_path / name for name in ("new.h", "old.h", "unused.h", "unit.cc"))
    new.write_text("inline int size_of_new() { return 4; }\n")
    old.write_text("inline auto size_of_old() { return sizeof(42); }\n")
    unit.write_text('#include "new.h"\n#include "old.h"\n')
    entry = {"command": f"clang++ -I{tmp_path} -o unit.o -c {unit}", "directory": str(tmp_path), "file": str(unit), "output": "unit.o"}
    (tmp_path / "compile_commands.json").write_text(json.dumps([entry]))

    def problems(*checked):
        return "".join(tidy_all(tmp_path, tmp_path, set(checked)))

    assert problems(new) == ""
    assert "no target compiles it" in problems(new, unused)
    assert "size_of_old" in problems(new, old), "the cache must not answer for another set of files"
    new.write_text("inline auto size_of_new() { return sizeof(42); }\n")
    assert "size_of_new" in problems(new) and "size_of_old" not in problems(new)
    new.write_text("")
    old.write_text("this does not compile\n")
    assert "this does not compile" in problems(new)
