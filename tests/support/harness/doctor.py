"""Runs `kraken doctor`."""

import json
import subprocess
from collections.abc import Sequence


def doctor(kraken: str, config: str, user: int | None = None, prefix: Sequence[str] = ()) -> tuple[int, dict[str, list[str]]]:
    """Returns the exit code and the findings by kind, each as `what: text`."""
    done = subprocess.run([*prefix, kraken, "doctor", "--config", config, "-o", "json"], capture_output=True, text=True, check=False, user=user)
    assert done.returncode in (0, 1) and not done.stderr, done
    said: dict[str, list[str]] = {"good": [], "note": [], "BAD": []}
    for finding in json.loads(done.stdout):
        said[finding["kind"]].append(f"{finding['what']}: {finding['text']}")
    assert done.returncode == (1 if said["BAD"] else 0), done
    return done.returncode, said
