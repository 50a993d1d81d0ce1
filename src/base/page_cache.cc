#include "src/base/page_cache.h"

#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>

namespace kraken::file {

namespace {

constexpr std::uint64_t kStepBytes = 4 << 20;
constexpr std::size_t kPageBytesMin = 4096;

std::size_t page_bytes() { return static_cast<std::size_t>(::getpagesize()); }

/// mincore on a mapping that is never touched. REQUIRES: begin is a page's, bytes <= kStepBytes.
bool resident(int fd, std::uint64_t begin, std::size_t bytes) {
  std::array<unsigned char, kStepBytes / kPageBytesMin> pages;
  void* map = ::mmap(nullptr, bytes, PROT_READ, MAP_SHARED, fd, static_cast<off_t>(begin));
  if (map == MAP_FAILED) return false;
  const bool known = ::mincore(map, bytes, pages.data()) == 0;
  ::munmap(map, bytes);
  const auto count = static_cast<std::ptrdiff_t>((bytes + page_bytes() - 1) / page_bytes());
  return known && std::all_of(pages.begin(), pages.begin() + count, [](unsigned char page) { return (page & 1) != 0; });
}

bool all_resident(int fd, std::uint64_t offset, std::uint64_t length) {
  const std::uint64_t end = offset + length;
  for (std::uint64_t at = offset - offset % page_bytes(); at < end; at += kStepBytes)
    if (!resident(fd, at, static_cast<std::size_t>(std::min(end - at, kStepBytes)))) return false;
  return true;
}

/// Asked by a read that may not wait, where the file system knows those: to unmap interrupts every processor that runs
/// a thread of this process.
bool has_come(int fd, std::uint64_t offset) {
  char byte = 0;
  const iovec into{.iov_base = &byte, .iov_len = 1};
  const ssize_t got = ::preadv2(fd, &into, 1, static_cast<off_t>(offset), RWF_NOWAIT);
  return got < 0 && errno != EAGAIN ? all_resident(fd, offset, 1) : got == 1;
}

}  // namespace

bool in_page_cache(int fd, std::uint64_t offset, std::uint64_t length) {
  return length == 0 || (has_pages(fd, offset, length) && has_come(fd, offset + length - 1));
}

bool has_pages(int fd, std::uint64_t offset, std::uint64_t length) {
  // cachestat(2), which Debian 12's headers do not know.
  constexpr long kCachestat = 451;
  struct {
    std::uint64_t offset;
    std::uint64_t length;
  } range{offset, length};
  struct {
    std::uint64_t cached, dirty, written_back, evicted, recently_evicted;
  } found{};
  if (length == 0) return true;
  if (::syscall(kCachestat, fd, &range, &found, 0) != 0) return all_resident(fd, offset, length);
  return found.cached == (offset + length - 1) / page_bytes() - offset / page_bytes() + 1;
}

}  // namespace kraken::file
