"""Free memory that costs a benchmark what it costs on a real host.

A virtual machine may give its free memory back to the hypervisor, within seconds and in blocks of 2 MB. The first touch of such a page then
costs more than all that is to be measured.
"""

import contextlib
import mmap
from collections.abc import Iterator
from pathlib import Path

BLOCK = 2 << 20
WHOLE_BYTES = 128 << 20  # for the huge pages of three nodes' buffers
MADV_COLD = 20  # which Python does not know; for part of a huge page it splits that


def available_bytes() -> int:
    kilobytes = dict(line.split()[:2] for line in Path("/proc/meminfo").read_text(encoding="ascii").splitlines())
    return int(kilobytes["MemAvailable:"]) << 10


def touched_blocks(length: int) -> mmap.mmap:
    memory = mmap.mmap(-1, length, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
    with contextlib.suppress(OSError):  # a kernel without huge pages: then this does nothing
        memory.madvise(mmap.MADV_HUGEPAGE)
    for block in range(0, length, BLOCK):
        memory[block] = 1
    return memory


@contextlib.contextmanager
def touched_memory(size: int) -> Iterator[None]:
    """For runs that fill so much of the page cache. Whole blocks are touched and freed but for one page each, which keeps them here."""
    length = min(size * 3 // 2, available_bytes() * 7 // 8) // BLOCK * BLOCK
    with touched_blocks(length) as memory:
        memory.madvise(mmap.MADV_NOHUGEPAGE)  # else the kernel joins them again
        for block in range(0, length, BLOCK):
            memory.madvise(MADV_COLD, block, mmap.PAGESIZE)
            memory.madvise(mmap.MADV_DONTNEED, block + mmap.PAGESIZE, BLOCK - mmap.PAGESIZE)
        touched_blocks(WHOLE_BYTES).close()  # no huge page fits into the others; these stay for a second or two
        yield
