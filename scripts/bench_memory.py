"""Free memory that costs a benchmark what it costs on a real host.

A virtual machine may give its free memory back to the hypervisor, within seconds and in blocks of 2 MB. The first touch of such a page then
costs more than all that is to be measured.
"""

import contextlib
import os
import tempfile
from collections.abc import Iterator

UNIT = bytes(256 << 10)  # as the product writes, so that the page cache takes pages of the same size
FREED_IN_A_ROW = 6  # units: less than a block


@contextlib.contextmanager
def touched_memory(size: int) -> Iterator[None]:
    """For runs that fill so much of the page cache. Two files are written by turns; one is removed, and the other keeps its blocks here."""
    with tempfile.TemporaryFile(buffering=0) as kept:
        with tempfile.TemporaryFile(buffering=0) as freed:
            for _ in range(size * 5 // 4 // (FREED_IN_A_ROW * len(UNIT))):
                kept.write(UNIT)
                for _ in range(FREED_IN_A_ROW):
                    freed.write(UNIT)
            os.fdatasync(kept.fileno())
        yield
