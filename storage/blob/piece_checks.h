#pragma once
// PieceChecks: what of one blob's file was compared with the sums of its pieces, so that a byte that went bad on a disk
// never leaves this host. A disk may give back other bytes than it was given without an error, and without a change of
// the file's size or times. What is promised:
//
// - Bytes are compared before they first go out, also those that are in memory already: whoever read them there may
//   have got them from the disk. What came over the network was compared as it came.
// - Bytes that have left memory since are read and compared again.
// - Bytes that were compared and are still in memory go out from there, unread.
//
// Two gaps remain in the last point. A page that left memory and was read back by another process counts as if it had
// stayed; this process reads these files without readahead, so that it never does that to itself. And a page may leave
// memory after the look and before a slow client takes it.
//
// Sums are kept of units of 256 KiB, so that what has to be read again is compared without reading its whole piece.
// Threads: any. Shared by all who have the file open.

#include <array>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

#include "src/core/bitfield.h"
#include "src/core/digest.h"
#include "src/core/metainfo.h"

namespace kraken::blob {

class PieceChecks {
 public:
  static constexpr std::uint64_t kUnitBytes = 256 * 1024;
  static constexpr std::size_t units_in(std::uint64_t bytes) { return (bytes + kUnitBytes - 1) / kUnitBytes; }

  /// Nothing was compared yet.
  explicit PieceChecks(const MetaInfo& metainfo);
  /// Of a blob without piece sums: `verify`, or `arrived` for a piece, comes before anything else.
  explicit PieceChecks(std::uint64_t length, std::uint64_t piece_length = kUnitBytes);
  PieceChecks(const PieceChecks&) = delete;
  PieceChecks& operator=(const PieceChecks&) = delete;

  /// No readahead on this descriptor from now on.
  static void without_readahead(int fd);

  /// Whether [offset, offset + length) may go out as it lies in the page cache. Does not wait for a disk.
  bool ready(int fd, std::uint64_t offset, std::uint64_t length) const;

  // May wait for a disk. What fails here (kCorrupt, kIo) is remembered: `damaged`.
  /// Bytes from `offset` on, at least one, compared as they lie in `into`. REQUIRES: offset < length, into is not
  /// empty.
  Result<std::size_t> read(int fd, std::uint64_t offset, std::span<char> into);
  Result<> check(int fd, std::uint32_t piece);
  /// `check`, unless these bytes of one piece are `ready`, or become so by the check of another caller. Else, as no
  /// piece is ready while it is checked, a crowd would keep each other checking it. REQUIRES: length > 0.
  Result<> make_ready(int fd, std::uint64_t offset, std::uint64_t length);
  /// The whole by its SHA-256.
  Result<> verify(int fd, const Digest& digest);
  /// Some byte was not what it should be, or may be another now (`doubt`): the file is to be opened anew by way of its
  /// store, which fetches what is wrong. Until then `ready` says no, since the file may be mended under those who still
  /// read it.
  void doubt() { damaged_.store(true, std::memory_order_release); }
  bool damaged() const { return damaged_.load(std::memory_order_acquire); }

  /// As `check`, but a difference is no damage: for finding out what a file has.
  Result<> compare(int fd, std::uint32_t piece);
  /// A piece was received, compared and written; `sums` are its units'.
  void arrived(std::uint32_t piece, std::span<const std::uint32_t> sums);
  /// Its CRC-32, if it has arrived or was compared.
  std::optional<std::uint32_t> sum_of(std::uint32_t piece) const;

 private:
  class Reading;
  bool compared(std::uint64_t offset, std::uint64_t length) const;
  std::uint32_t piece_of(std::uint64_t offset) const { return static_cast<std::uint32_t>(offset / piece_length_); }
  std::uint64_t piece_end(std::uint32_t piece) const;
  std::size_t first_unit(std::uint32_t piece) const { return piece * units_per_piece_; }

  const std::uint64_t length_;
  const std::uint64_t piece_length_;
  const std::size_t units_per_piece_;
  const std::vector<std::uint32_t> piece_sums_;  // empty: no metainfo
  std::array<std::mutex, 8> turns_;  // by the piece's number; held through a check by `make_ready`, before mutex_
  mutable std::mutex mutex_;
  Bitfield compared_;  // pieces whose units' sums are known
  std::vector<std::uint32_t> unit_sums_;
  std::vector<std::uint32_t> reading_;  // pieces that are in memory perhaps, but not compared again yet
  std::atomic<bool> damaged_{false};
};

}  // namespace kraken::blob
