"""A case that is written but never runs is reported."""

from tests.lint.executed_cases import describe_omitted, failure_lines, missing_cases, outcomes, written_cases

FILES = {
    "tests/a_test.cc": "TEST(A, Runs) {}\nTEST_P(B,\n  Runs) {}\n#if 0\nTEST_F(A, CompiledOut) {}\n#endif\nTEST(A, Skips) {}\nTEST(A, DISABLED_Off) {}\n",
    "tests/test_b.py": "def test_runs(): ...\ndef test_long(): ...\n",
    "tests/misnamed.py": "def test_lost(): ...\n",
    "gtest/a.xml": """<testsuites>
        <testcase classname="A" name="Runs"/><testcase classname="All/B" name="Runs/0"/>
        <testcase classname="A" name="Skips"><skipped/></testcase><testcase classname="A" name="DISABLED_Off" status="notrun"/>
        </testsuites>""",
    "pytest/b.xml": '<testsuites><testcase classname="tests.test_b" name="test_runs[one]"/></testsuites>',
}


def test_cases_that_no_tier_runs_are_found(tmp_path):
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    results = [outcome for report in tmp_path.glob("*/*.xml") for outcome in outcomes(report)]
    expected = written_cases(tmp_path) | {"tests.test_b.test_runs[one]", "tests.test_b.test_runs[two]"}
    assert missing_cases(expected, results, long={"tests.test_b.test_long"}) == [
        "A.CompiledOut",
        "A.DISABLED_Off",
        "A.Skips",
        "tests.misnamed.test_lost",
        "tests.test_b.test_runs[two]",
    ]


def test_omitted_cases_are_counted_by_kind():
    text = describe_omitted(["tests.test_a.test_b[0.5]", "sim_nodes", "unit_http", "A.B", "A.C", "A.D"])
    assert "1 Python cases, and 2 test programs and simulator runs with 3 unit cases" in text


def test_a_failure_is_summed_up_by_its_place_and_its_message(tmp_path):
    text = "[gw2] linux\ntests/test_b.py:7: in test_runs\n    assert 1 == 2\nE   assert 1 == 2"
    (report := tmp_path / "b.xml").write_text(f'<testsuites><testcase><failure message="m">{text}</failure></testcase></testsuites>')
    assert list(failure_lines(report)) == ["tests/test_b.py:7: in test_runs", "E   assert 1 == 2"]
