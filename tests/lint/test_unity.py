"""Files that share a unity translation unit mean what they mean alone."""

import itertools
import subprocess

import pytest

from cmake import unity


def file(*private, public="", include=""):
    return "\n".join([include, "namespace kraken {", "namespace {", *private, "}  // namespace", public, "}  // namespace kraken", ""])


@pytest.fixture
def grouped(tmp_path, monkeypatch):
    monkeypatch.setattr(unity, "ROOT", tmp_path)
    numbers = itertools.count()

    def group(*texts):
        paths = [tmp_path / f"file{next(numbers)}.cc" for _ in texts]
        for path, text in zip(paths, texts, strict=True):
            path.write_text(text)
        return unity.groups(paths)

    return group


@pytest.mark.needs("clang++-19")
def test_each_file_keeps_its_private_names(grouped, tmp_path):
    # Without the renaming, the second file would silently call the first one's overload.
    [group] = grouped(
        file("constexpr int kMax = 1;", "constexpr int size(int) { return kMax; }", public="static_assert(size(0) == 1);"),
        file("constexpr int kMin{0}, kMax{2};", "constexpr int size(long) { return kMax; }", public="static_assert(size(0) == 2);"),
        file("struct kMax {};"),
        file("using kMax = int;", public="int size(int) { return 3; }"),
    )
    subprocess.run(["clang++-19", "-fsyntax-only", "-I", tmp_path, unity.write_unit(group, tmp_path)], check=True)


@pytest.mark.parametrize("text", [
    file("int now() {", "  return clock.now();"),
    file("struct Fixture {};", "TEST_F(Fixture, Works) {}"),
    file("void PrintTo(Row) {}"),
    file("constexpr int kPage = 1;", include='#include "outer.h"'),
], ids=["member", "fixture", "found-by-a-library", "in-a-header"])
def test_a_name_that_cannot_be_renamed_separates_files(grouped, tmp_path, text):
    (tmp_path / "outer.h").write_text('#include "inner.h"\n')
    (tmp_path / "inner.h").write_text('#include "outer.h"\nstruct Store { static constexpr int kPage = 2; };\n')
    assert len(grouped(text, text)) == 2


def test_overloads_members_and_equal_aliases_do_not_conflict(grouped):
    for texts in (
        (file(public="void put(int one) {"), file(public="void put(char one) {")),
        (file("void put() {"), file(public="void Store::put() {")),
        (file("using testing::Not;"), file("using testing::Not;")),
        (file("constexpr int kMax = 3;"), file("constexpr int kMin = 3;  // not kMax")),
    ):
        [group] = grouped(*texts)
        assert "#define" not in unity.unit_text(group)
    assert len(grouped(file("using testing::Not;"), file("using std::Not;"))) == 2


def test_a_private_name_does_not_overload_one_from_a_header(grouped, tmp_path):
    (tmp_path / "size.h").write_text("int size(long);\n")
    [group] = grouped(file("int size(int) {"), file("const int kSize = size(0);", include='#include "size.h"'))
    assert "#define size " in unity.unit_text(group)


def test_a_unit_is_bounded(grouped):
    assert [len(group) for group in grouped(*[file()] * (unity.FILES_MAX + 1))] == [unity.FILES_MAX, 1]
