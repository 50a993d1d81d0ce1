#pragma once
// Hashes a blob's file as it is on the disk. It leaves the page cache to pulls, and the access time to eviction.
// Everything here blocks. Threads: one at a time.

#include <filesystem>
#include <vector>

#include "src/base/file.h"
#include "src/core/digest.h"

namespace kraken::blobs {

class FileHasher {
 public:
  FileHasher(std::filesystem::path path, const Digest& expected) : path_(std::move(path)), expected_(expected) {}

  /// Reads up to a megabyte, and returns how much. kCorrupt: the content differs, or the disk cannot read it.
  /// kNotFound.
  Result<std::size_t> step();
  bool is_done() const { return is_done_; }
  /// Whether the path still names the file that was read.
  bool is_same_file() const;

 private:
  Result<> open();

  std::filesystem::path path_;
  Digest expected_;
  UniqueFd fd_;
  std::uint64_t offset_ = 0, size_ = 0;
  std::vector<char> memory_;
  std::span<char> buffer_;  // aligned, in memory_
  Sha256 hash_;
  bool is_done_ = false;
};

}  // namespace kraken::blobs
