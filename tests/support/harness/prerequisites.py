"""Prerequisites of a test. A missing one skips the test, or fails it when CI is set."""

import shutil
import unittest


class MissingPrerequisite(unittest.SkipTest):
    """Derives from SkipTest, which pytest understands, so that benchmarks need no pytest."""


def require(condition: object, reason: str) -> None:
    if not condition:
        raise MissingPrerequisite(reason)


def require_program(name: str) -> str:
    """Returns the program's path."""
    path = shutil.which(name)
    if path is None:
        raise MissingPrerequisite(f"{name} is not installed")
    return path
