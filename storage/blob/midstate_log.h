#pragma once
// The state of a blob's SHA-256 after every 32 KiB, in a file beside it (docs/formats/midstates.md). Piece hashes and
// midstates are read from it. It is never synced: records have checksums, and a bad file is rebuilt from the blob.
// Threads: any that may block.

#include <filesystem>
#include <mutex>

#include "src/base/file.h"
#include "src/core/midstates.h"
#include "src/core/torrent_info.h"

namespace kraken::blob {

class MidstateLog {
 public:
  static constexpr std::string_view kSuffix = ".midstates";

  static constexpr std::uint64_t kBlobBytesMin = 1 << 20;

  /// An empty log. Its file is removed with it, unless it is kept. Smaller blobs than the above get no file.
  explicit MidstateLog(std::filesystem::path temporary) : temporary_(std::move(temporary)) {}
  /// In a file that the caller keeps.
  explicit MidstateLog(UniqueFd fd) : fd_(std::move(fd)), written_(UINT64_MAX) {}
  ~MidstateLog();
  MidstateLog(const MidstateLog&) = delete;
  MidstateLog& operator=(const MidstateLog&) = delete;

  /// A write error only makes later reads fail.
  void append(const Sha256State& state);
  /// The states after consecutive lanes, the first of which begins at `offset`. In any order, instead of `append`.
  void put(std::uint64_t offset, std::span<const Sha256State> states);
  /// Returns the state at `offset`, from which `append` then continues. REQUIRES: nothing was appended.
  Result<Sha256State> continue_at(std::uint64_t offset);
  /// REQUIRES: the blob has matched its digest.
  void keep_as(const std::filesystem::path& path);

  /// Of the pieces [first, end). kCorrupt if a record is missing or damaged; kIo.
  Result<std::vector<PieceHash>> hashes(const MetaInfo& metainfo, std::uint32_t first, std::uint32_t end) const;
  /// Adds the spans that end in [offset, offset + length), as far as they can be read.
  void load(Midstates& into, std::uint64_t offset, std::uint64_t length) const;

 private:
  Result<Sha256State> state_at(std::uint64_t offset) const;
  /// Zeros for what is missing.
  Result<std::string> read(std::uint64_t first_record, std::size_t count) const;
  void write(std::string_view records, std::uint64_t at);
  void flush();

  mutable std::mutex mutex_;
  std::filesystem::path temporary_;  // empty once kept
  UniqueFd fd_;
  std::uint64_t written_ = 0;  // bytes before `buffer_`
  std::string buffer_;
};

/// Hashes a blob's file from where the hasher stands up to `end`. kCorrupt if it is shorter.
Result<> hash_file(BlobHasher& hasher, int fd, std::uint64_t end);

}  // namespace kraken::blob
