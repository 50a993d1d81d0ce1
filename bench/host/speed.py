"""The host's raw speeds, as baselines."""

import hashlib
import os
import subprocess
import tempfile

from bench.sampling import timed


def disk_rate(size: int) -> float:
    """MB/s of writing and syncing one file."""
    with tempfile.TemporaryDirectory(prefix="kraken-dd-") as directory:
        command = ["dd", "if=/dev/zero", f"of={directory}/file", "bs=1M", f"count={size >> 20}", "conv=fdatasync", "status=none"]
        return size / 1e6 / timed(lambda: subprocess.run(command, check=True))


def sha256_rate(size: int) -> float:
    """MB/s on one core."""
    chunk, hasher = os.urandom(1 << 20), hashlib.sha256()

    def work() -> None:
        for _ in range(size // len(chunk)):
            hasher.update(chunk)

    return size / 1e6 / timed(work)
