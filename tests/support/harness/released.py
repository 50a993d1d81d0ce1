"""The binary and the data directories in tests/released."""

import fcntl
import json
import lzma
import os
import subprocess
import tempfile
from typing import Any

from tests.support.harness.paths import ROOT
from tests.support.harness.prerequisites import require_program

RELEASED = ROOT / "tests/released"
RELEASES = {"a5d13ac": 1, "3a4cc6c": 2, "aaa4420": 3, "a5d0580": 4, "97493ef": 5, "863d2d4": 6, "0650551": 7}  # commit: cluster version, oldest first
LATEST = list(RELEASES)[-1]
NEXT_VERSION = RELEASES[LATEST] + 1  # the cluster version of this tree


class ReleasedSubnet:
    """Locks the subnet that is recorded in the released data directories."""

    prefix = "127.88.0"

    def __init__(self) -> None:
        self.file = open(os.path.join(tempfile.gettempdir(), f"kraken-release-{self.prefix}.lock"), "w", encoding="utf-8")  # noqa: SIM115 (locked for as long as it is open)
        fcntl.flock(self.file, fcntl.LOCK_EX)

    def close(self) -> None:
        self.file.close()


def released_binary(folder: str) -> str:
    """Extracts the binary of the newest release and returns its path."""
    binary = os.path.join(folder, f"kraken-{LATEST}")
    with lzma.open(os.path.join(RELEASED, f"kraken-{LATEST}.xz")) as packed, open(binary, "wb") as file:
        file.write(packed.read())
    os.chmod(binary, 0o755)
    return binary


def unpack(folder: str, release: str) -> Any:
    """Extracts a release's data directories and returns the writes that it had acknowledged."""
    subprocess.run(["tar", "-I", require_program("zstd") + " -d --long=27", "-xf", os.path.join(RELEASED, f"{release}.tar.zst"), "-C", folder], check=True)
    with open(os.path.join(folder, "acknowledged.json"), encoding="utf-8") as file:
        return json.load(file)
