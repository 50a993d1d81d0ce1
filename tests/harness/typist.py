"""Runs commands from the documentation."""

import os
import subprocess

from tests.harness.waiting import SLACK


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
