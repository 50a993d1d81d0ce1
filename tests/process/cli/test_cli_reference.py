"""docs/reference/cli.md matches the binary. Run with --update to regenerate the page."""

import re
import subprocess

from tests.support.harness import ROOT

PAGE = ROOT / "docs/reference/cli.md"


def test_the_cli_reference_is_current(kraken: str, update: bool) -> None:
    generated = subprocess.check_output([kraken, "manual", "--markdown"], text=True)
    if update:
        PAGE.write_text(generated)
    assert PAGE.read_text() == generated, "run: kraken manual --markdown > docs/reference/cli.md"


def test_the_cli_reference_has_every_command_and_option_in_the_help(kraken: str) -> None:
    sections = dict(re.findall(r"^#+ kraken (.+)\n((?:(?!#).*\n)*)", PAGE.read_text(), re.MULTILINE))
    common = re.findall(r"^\| (`-.*?) \|", PAGE.read_text().partition("## Common options")[2].partition("\n## ")[0], re.MULTILINE)
    pending: list[list[str]] = [[]]
    while pending:
        command = pending.pop()
        text = subprocess.check_output([kraken, *command, "--help"], text=True)
        subcommands = text.partition("\nSubcommands:\n")[2].partition("\n\n")[0]
        pending += [[*command, name] for name in re.findall(r"^  (\w[\w-]*)", subcommands, re.MULTILINE)]
        if command:
            options = {name for names in re.findall(r"^  (-\S+)", text, re.MULTILINE) for name in names.split(",")}
            section = sections.pop(" ".join(command))
            section += "".join(row for row in common if any(f"{name}`" in section for name in re.findall(r"`--[\w-]+", row)))
            documented = set(re.findall(r"`(-[\w-]+)", section))
            assert options - {"-h", "--help", "--help-all"} <= documented, command
    assert not sections, "the page documents commands that the help does not list"
