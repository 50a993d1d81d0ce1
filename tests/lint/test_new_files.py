"""Which files clang-tidy has to read again."""

import subprocess

from cmake import unity
from tests.lint.new_files import changed_since_clean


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
