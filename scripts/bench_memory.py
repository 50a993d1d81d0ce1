"""Free memory that costs a benchmark what it costs on a real host.

A virtual machine may give its free memory back to the hypervisor, within seconds and in blocks of 2 MB. The first touch of such a page then
costs more than all that is to be measured.
"""

import contextlib
import mmap
from collections.abc import Iterator

BLOCK = 2 << 20
MADV_COLD = 20  # which Python does not know; for part of a huge page it splits that


@contextlib.contextmanager
def touched_memory(size: int) -> Iterator[None]:
    """For runs that fill so much of the page cache. Whole blocks are touched and freed but for one page each, which keeps them here."""
    length = size * 3 // 2 // BLOCK * BLOCK
    with mmap.mmap(-1, length, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS) as memory:
        with contextlib.suppress(OSError):  # a kernel without huge pages: then this does nothing
            memory.madvise(mmap.MADV_HUGEPAGE)
        for block in range(0, length, BLOCK):
            memory[block] = 1
        memory.madvise(mmap.MADV_NOHUGEPAGE)  # else the kernel joins them again
        for block in range(0, length, BLOCK):
            memory.madvise(MADV_COLD, block, mmap.PAGESIZE)
            memory.madvise(mmap.MADV_DONTNEED, block + mmap.PAGESIZE, BLOCK - mmap.PAGESIZE)
        yield
