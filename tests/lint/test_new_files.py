"""Which files clang-tidy has to read again."""

import shutil
import subprocess

import pytest

from cmake import unity
from tests.lint.new_files import TIDY, commands_of_headers, recently_changed, tidy


def test_the_last_days_commits_and_uncommitted_files_are_selected(tmp_path, monkeypatch):
    def commit(hour, *names):
        monkeypatch.setenv("GIT_COMMITTER_DATE", f"{1_700_000_000 + hour * 3600} +0000")
        for name in names:
            (tmp_path / name).write_text(str(hour))
        for words in (["init"], ["add", "."], ["commit", "-m", "Change files"]):
            subprocess.check_output(["git", "-C", tmp_path, "-c", "user.name=test", "-c", "user.email=test@localhost", *words])

    def selected():
        return [path.stem for path in recently_changed(tmp_path, sorted(tmp_path.glob("*.cc")))]

    commit(0, "a.cc", "b.cc", "c.cc", "d.cc", ".clang-tidy")
    assert selected() == ["a", "b", "c", "d"], "there is no older commit"
    commit(100, "a.cc")
    commit(123, "b.cc")
    assert selected() == ["a", "b"]
    commit(125, "README")
    assert selected() == ["b"]
    (tmp_path / "c.cc").write_text("edited")
    (tmp_path / "new.cc").touch()
    assert selected() == ["b", "c", "new"]
    (tmp_path / ".clang-tidy").write_text("Checks: '*'")
    assert selected() == ["a", "b", "c", "d", "new"]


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
