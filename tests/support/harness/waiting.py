"""Polling with a deadline. KRAKEN_TEST_SLACK multiplies every deadline, for sanitizer builds."""

import os
import time
from collections.abc import Callable

SLACK = float(os.environ.get("KRAKEN_TEST_SLACK", "1"))


def wait_for[T](condition: Callable[[], T], seconds: float, what: str, interval: float = 0.02) -> T:
    """Polls `condition` and returns its first true result."""
    end = time.monotonic() + seconds * SLACK
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"not within {seconds * SLACK:.0f} s: {what}")
        time.sleep(interval)
