"""Runs commands from the documentation."""

import os
import re
import subprocess
import textwrap

from tests.support.harness import ROOT, SLACK


def code_blocks(page: str, heading: str, language: str = "sh") -> list[str]:
    """Returns the code blocks in one second-level section of a page under docs/."""
    _, _, rest = (ROOT / "docs" / page).read_text(encoding="utf-8").partition(f"\n## {heading}\n")
    blocks = re.findall(rf"^ *```{language}\n(.*?)^ *```$", rest.partition("\n## ")[0], re.MULTILINE | re.DOTALL)
    assert blocks, f"docs/{page} has no {language} block under the heading {heading!r}"
    return [textwrap.dedent(block) for block in blocks]


class Typist:
    """Runs shell commands in a directory, with the binary under test as `kraken`."""

    def __init__(self, kraken: str, folder: str) -> None:
        self.folder = folder
        os.makedirs(os.path.join(folder, "bin"))
        os.symlink(os.path.abspath(kraken), os.path.join(folder, "bin", "kraken"))
        self.environment = {**os.environ, "PATH": f"{folder}/bin:{os.environ['PATH']}"}

    def type(self, command: str, code: int = 0, words: str = "") -> str:
        """Runs the command with `words` as input, checks its exit code and returns its output."""
        done = subprocess.run(
            command, shell=True, cwd=self.folder, env=self.environment, input=words, capture_output=True, text=True, timeout=60 * SLACK, check=False
        )
        assert done.returncode == code, (command, done.returncode, done.stdout, done.stderr)
        return done.stdout + done.stderr
