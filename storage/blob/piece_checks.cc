#include "storage/blob/piece_checks.h"

#include <fcntl.h>

#include <algorithm>
#include <cstring>
#include <memory>

#include "src/base/file.h"
#include "src/base/page_cache.h"

namespace kraken::blob {

namespace {

constexpr std::uint64_t kAheadBytes = 8u << 20;
constexpr std::uint64_t kAskedBytes = 4u << 20;  // of the disk at once
constexpr std::uint64_t kTogetherBytes =
    1u << 20;  // read again at once: what follows is wanted next, and is then in memory

/// Asks the disk beforehand for what will be compared, and for nothing else: these descriptors have no readahead.
class Ahead {
 public:
  Ahead(int fd, std::uint64_t begin, std::uint64_t end) : fd_(fd), asked_(begin), end_(end) {}
  void reached(std::uint64_t offset) {
    while (asked_ < end_ && asked_ < offset + kAheadBytes) {
      const std::uint64_t bytes = std::min(end_ - asked_, kAskedBytes);
      (void)::posix_fadvise(fd_, static_cast<off_t>(asked_), static_cast<off_t>(bytes), POSIX_FADV_WILLNEED);
      asked_ += bytes;
    }
  }

 private:
  int fd_;
  std::uint64_t asked_;
  std::uint64_t end_;
};

/// Calls `take` with each unit of [offset, end).
template <class Take>
Result<> each_unit(int fd, std::uint64_t offset, std::uint64_t end, Ahead& ahead, Take take) {
  // Not filled beforehand: a thread that compares a manifest touches one page of it.
  thread_local const auto buffer = std::make_unique_for_overwrite<char[]>(PieceChecks::kUnitBytes);
  while (offset < end) {
    ahead.reached(offset);
    const std::span unit(buffer.get(), static_cast<std::size_t>(std::min(end - offset, PieceChecks::kUnitBytes)));
    KR_TRY(const std::size_t got, file::read_at(fd, unit, offset));
    if (got != unit.size()) return fail(Code::kCorrupt, "the file is truncated by {} bytes", end - offset - got);
    take(std::string_view(unit.data(), unit.size()));
    offset += unit.size();
  }
  return {};
}

template <class Take>
Result<> each_unit(int fd, std::uint64_t offset, std::uint64_t end, Take take) {
  Ahead ahead(fd, offset, end);
  return each_unit(fd, offset, end, ahead, std::move(take));
}

}  // namespace

PieceChecks::PieceChecks(const MetaInfo& metainfo)
    : length_(metainfo.length),
      piece_length_(metainfo.piece_length),
      units_per_piece_(units_in(metainfo.piece_length)),
      piece_sums_(metainfo.piece_sums),
      compared_(metainfo.piece_count()),
      unit_sums_(metainfo.piece_count() * units_per_piece_) {}

PieceChecks::PieceChecks(std::uint64_t length, std::uint64_t piece_length)
    : length_(length),
      piece_length_(piece_length),
      units_per_piece_(units_in(piece_length)),
      compared_(static_cast<std::uint32_t>((length + piece_length - 1) / piece_length)),
      unit_sums_(compared_.size() * units_per_piece_) {}

void PieceChecks::without_readahead(int fd) { (void)::posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM); }

std::uint64_t PieceChecks::piece_end(std::uint32_t piece) const {
  return std::min(length_, (piece + std::uint64_t{1}) * piece_length_);
}

/// While a piece is read back from the disk nobody else may send it from memory.
class PieceChecks::Reading {
 public:
  Reading(PieceChecks& checks, std::uint32_t piece) : checks_(checks), piece_(piece) {
    std::scoped_lock lock(checks_.mutex_);
    checks_.reading_.push_back(piece_);
  }
  Reading(const Reading&) = delete;
  Reading& operator=(const Reading&) = delete;
  ~Reading() {
    std::scoped_lock lock(checks_.mutex_);
    checks_.reading_.erase(std::ranges::find(checks_.reading_, piece_));
  }

 private:
  PieceChecks& checks_;
  const std::uint32_t piece_;
};

bool PieceChecks::compared(std::uint64_t offset, std::uint64_t length) const {
  if (damaged()) return false;
  std::scoped_lock lock(mutex_);
  for (std::uint32_t piece = piece_of(offset); piece <= piece_of(offset + length - 1); ++piece)
    if (!compared_.test(piece) || std::ranges::contains(reading_, piece)) return false;
  return true;
}

bool PieceChecks::ready(int fd, std::uint64_t offset, std::uint64_t length) const {
  if (length == 0) return true;
  // Asked again afterwards: what was found in memory may be there because somebody just began to read it back.
  return compared(offset, length) && file::has_pages(fd, offset, length) && compared(offset, length);
}

Result<std::size_t> PieceChecks::read(int fd, std::uint64_t offset, std::span<char> into) {
  const std::uint32_t piece = piece_of(offset);
  bool is_new = false;
  {
    std::scoped_lock lock(mutex_);
    is_new = !compared_.test(piece);
  }
  if (is_new) KR_CHECK(check(fd, piece));
  const std::uint64_t piece_begin = piece * piece_length_;
  const std::uint64_t unit = (offset - piece_begin) / kUnitBytes;
  const std::uint64_t begin = piece_begin + unit * kUnitBytes;
  const std::uint64_t end = std::min(begin + kTogetherBytes, piece_end(piece));
  std::vector<std::uint32_t> wanted(units_in(end - begin));
  {
    std::scoped_lock lock(mutex_);
    std::ranges::copy_n(unit_sums_.begin() + static_cast<std::ptrdiff_t>(first_unit(piece) + unit), std::ssize(wanted),
                        wanted.begin());
  }
  const Reading reading(*this, piece);
  std::size_t copied = 0;
  std::size_t at = 0;
  bool same = true;
  auto read = each_unit(fd, begin, end, [&](std::string_view bytes) {
    same = same && crc32(bytes) == wanted[at];
    if (at++ > 0) return;
    bytes.remove_prefix(static_cast<std::size_t>(offset - begin));
    copied = std::min(bytes.size(), into.size());
    std::memcpy(into.data(), bytes.data(), copied);
  });
  if (read && !same)
    read = fail(Code::kCorrupt, "data read from disk at offset {} differs from what was written", begin);
  if (!read) {
    doubt();
    return std::unexpected(std::move(read).error());
  }
  return copied;
}

Result<> PieceChecks::compare(int fd, std::uint32_t piece) {
  const auto expected = piece_sums_.empty() ? sum_of(piece) : piece_sums_[piece];
  if (!expected) return fail(Code::kCorrupt, "piece {} has no checksum", piece);
  const Reading reading(*this, piece);
  std::vector<std::uint32_t> sums;
  std::uint32_t sum = 0;
  auto read = each_unit(fd, piece * piece_length_, piece_end(piece), [&](std::string_view bytes) {
    sums.push_back(crc32(bytes));
    sum = sums.size() == 1 ? sums.back() : crc32_combine(sum, sums.back(), bytes.size());
  });
  if (read && sum != expected) read = fail(Code::kCorrupt, "checksum mismatch in piece {}", piece);
  if (read) {
    arrived(piece, sums);
  } else {
    std::scoped_lock lock(mutex_);
    compared_.set(piece, false);
  }
  return read;
}

Result<> PieceChecks::check(int fd, std::uint32_t piece) {
  auto same = compare(fd, piece);
  if (!same) doubt();
  return same;
}

Result<> PieceChecks::make_ready(int fd, std::uint64_t offset, std::uint64_t length) {
  if (ready(fd, offset, length)) return {};
  const std::uint32_t piece = piece_of(offset);
  const std::scoped_lock turn(turns_[piece % turns_.size()]);
  if (ready(fd, offset, length)) return {};
  return check(fd, piece);
}

Result<> PieceChecks::verify(int fd, const Digest& digest) {
  Sha256 hasher;
  std::vector<std::uint32_t> sums;
  sums.reserve(unit_sums_.size());
  Result<> read;
  Ahead ahead(fd, 0, length_);
  for (std::uint32_t piece = 0; read && piece < compared_.size(); ++piece) {
    sums.resize(first_unit(piece));
    read = each_unit(fd, piece * piece_length_, piece_end(piece), ahead, [&](std::string_view bytes) {
      hasher.update(bytes);
      sums.push_back(crc32(bytes));
    });
  }
  if (read && hasher.finish() != digest) read = fail(Code::kCorrupt, "the content does not match digest {}", digest);
  if (!read) {
    doubt();
    return read;
  }
  sums.resize(unit_sums_.size());
  std::scoped_lock lock(mutex_);
  unit_sums_ = std::move(sums);
  compared_.set_all();
  return {};
}

void PieceChecks::arrived(std::uint32_t piece, std::span<const std::uint32_t> sums) {
  std::scoped_lock lock(mutex_);
  std::ranges::copy(sums, unit_sums_.begin() + static_cast<std::ptrdiff_t>(first_unit(piece)));
  compared_.set(piece);
}

std::optional<std::uint32_t> PieceChecks::sum_of(std::uint32_t piece) const {
  const std::scoped_lock lock(mutex_);
  if (!compared_.test(piece)) return std::nullopt;
  std::uint32_t sum = 0;
  std::size_t unit = first_unit(piece);
  for (std::uint64_t at = piece * piece_length_; at < piece_end(piece); at += kUnitBytes)
    sum = crc32_combine(sum, unit_sums_[unit++], std::min(kUnitBytes, piece_end(piece) - at));
  return sum;
}

}  // namespace kraken::blob
