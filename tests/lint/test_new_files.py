"""Which files clang-tidy has to read again."""

import shutil
import subprocess

import pytest

from cmake import unity
from tests.lint.new_files import TIDY, changed_since_clean, commands_of_headers, tidy


def test_only_files_that_are_unchanged_since_the_clean_commit_are_skipped(tmp_path, monkeypatch):
    def git(*words):
        return subprocess.check_output(["git", "-C", tmp_path, "-c", "user.name=test", "-c", "user.email=test@localhost", *words], text=True)

    def changed():
        return [path.name for path in changed_since_clean(tmp_path, sorted(tmp_path.glob("*.cc")))]

    monkeypatch.setattr(unity, "ROOT", tmp_path)
    for name, text in {"a.cc": '#include "a.h"\n', "a.h": "", "b.cc": "", ".clang-tidy": ""}.items():
        (tmp_path / name).write_text(text)
    git("init", "-q")
    git("add", ".")
    git("commit", "-qm", "Add files")
    record = tmp_path / "tests/lint/tidy_clean.txt"
    record.parent.mkdir(parents=True)
    record.write_text("1" * 40)
    assert changed() == ["a.cc", "b.cc"], "the commit is unknown"
    record.write_text(git("rev-parse", "HEAD"))
    assert changed() == []
    (tmp_path / "a.h").write_text("int a;")
    (tmp_path / "new.cc").touch()
    assert changed() == ["a.cc", "new.cc"]
    (tmp_path / ".clang-tidy").write_text("Checks: '*'")
    assert changed() == ["a.cc", "b.cc", "new.cc"]


@pytest.mark.full
@pytest.mark.needs(TIDY)
def test_new_headers_are_checked_and_older_files_are_not(tmp_path, monkeypatch):
    shutil.copy(unity.ROOT / ".clang-tidy", tmp_path)
    monkeypatch.setattr(unity, "ROOT", tmp_path)
    for name in ("new", "old", "lone"):
        (tmp_path / f"{name}.h").write_text(f"inline auto size_of_{name}() {{ return sizeof(42); }}\n")
    new, old, lone = tmp_path / "new.cc", tmp_path / "old.cc", tmp_path / "lone.h"
    new.write_text('#include "new.h"\n#include "old.h"\n')
    old.write_text('#include "lone.h"\n#include "new.h"\n')
    entry = {"command": f"clang++ -I{tmp_path}", "directory": str(tmp_path)}
    known, headers = {str(new): entry, str(old): entry}, {tmp_path / "new.h", lone}

    said = tidy([new], tmp_path, tmp_path, known, headers)
    assert "size_of_new" in said and "size_of_old" not in said
    assert commands_of_headers(headers, [new], known) == {lone: entry}
    assert "size_of_lone" in tidy([lone], tmp_path, tmp_path, {str(lone): entry}, headers)
