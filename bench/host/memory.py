"""Pre-faulted free memory.

A virtual machine may return free memory to the hypervisor within seconds, in blocks of 2 MB. The next access to such a
page can cost more than the work being measured.
"""

import contextlib
import mmap
from collections.abc import Iterator
from pathlib import Path

BLOCK = 2 << 20
HUGE_PAGE_BYTES = 128 << 20  # enough for the buffers of three nodes
MADV_COLD = 20  # missing from Python's mmap; splits a huge page when applied to part of it


def available_bytes() -> int:
    kilobytes = dict(line.split()[:2] for line in Path("/proc/meminfo").read_text(encoding="ascii").splitlines())
    return int(kilobytes["MemAvailable:"]) << 10


def touched_blocks(length: int) -> mmap.mmap:
    memory = mmap.mmap(-1, length, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
    with contextlib.suppress(OSError):  # the kernel may lack huge pages
        memory.madvise(mmap.MADV_HUGEPAGE)
    for block in range(0, length, BLOCK):
        memory[block] = 1
    return memory


@contextlib.contextmanager
def touched_memory(size: int) -> Iterator[None]:
    """Prepare for `size` bytes of page cache. Keeping one page of each touched block stops the hypervisor from reclaiming it."""
    length = min(size * 3 // 2, available_bytes() * 7 // 8) // BLOCK * BLOCK
    with touched_blocks(length) as memory:
        memory.madvise(mmap.MADV_NOHUGEPAGE)  # or the kernel would merge the pages again
        for block in range(0, length, BLOCK):
            memory.madvise(MADV_COLD, block, mmap.PAGESIZE)
            memory.madvise(mmap.MADV_DONTNEED, block + mmap.PAGESIZE, BLOCK - mmap.PAGESIZE)
        touched_blocks(HUGE_PAGE_BYTES).close()  # the split blocks fit no huge page; these stay for a second or two
        yield
