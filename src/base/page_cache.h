#pragma once
// What of a file is in memory. Threads: any; none of these waits for a disk.

#include <cstdint>

namespace kraken::file {

/// Whether all of [offset, offset + length) is in the page cache at this moment, and its end, which a disk is asked for
/// last, has come. False where the kernel cannot tell.
bool in_page_cache(int fd, std::uint64_t offset, std::uint64_t length);

/// The same, but some of it may still be on its way from the disk. Costs next to nothing from Linux 6.5 on, else 10 us
/// a megabyte.
bool has_pages(int fd, std::uint64_t offset, std::uint64_t length);

}  // namespace kraken::file
