#include "src/hub/unverified_ranges.h"

#include <algorithm>
#include <sstream>

#include "src/base/file.h"
#include "src/base/log.h"

namespace kraken::hub {
namespace {

constexpr std::uint64_t kFooterBytesMax = 1 << 20;
constexpr std::uint64_t kPeekedFileBytesMin = 1 << 20;
constexpr std::size_t kRangesPerFileMax = 64;
constexpr std::chrono::days kRecordTtl{30};

}  // namespace

bool is_header_or_footer(http::Range range, std::uint64_t file_bytes) {
  return file_bytes >= kPeekedFileBytesMin &&
         (range.offset + range.length <= std::min(kHeaderBytesMax, file_bytes / 4) ||
          file_bytes - range.offset <= std::min(kFooterBytesMax, file_bytes / 4));
}

net::Task<> UnverifiedRanges::add(Digest file, std::uint64_t offset, std::string_view bytes) {
  co_return co_await pool_.run([&] {
    const Sent sent{offset, offset + bytes.size(), Digest::of(bytes)};
    return update(file, [&](Record& record) -> Result<> {
      const auto is_same = [&](const Sent& earlier) { return earlier.offset == offset && earlier.hash == sent.hash; };
      const auto same = std::ranges::find_if(record.ranges, is_same);
      for (Sent& earlier : record.ranges) earlier.is_replaced |= earlier.is_within({offset, bytes.size()});
      (same == record.ranges.end() ? record.ranges.emplace_back() : *same) = sent;
      if (has_gap_ || record.is_closed || record.ranges.size() > kRangesPerFileMax)
        return fail(Code::kConflict, "the file has to be verified first");
      return {};
    });
  });
}

std::vector<UnverifiedRanges::Sent> UnverifiedRanges::continued_by(http::Range range, Record& record,
                                                                   std::uint64_t file_bytes) {
  const auto is_header = [&](const Sent& sent) { return sent.offset < file_bytes / 2; };
  std::uint64_t first_unsent = 0;
  std::uint64_t last_unsent = file_bytes - 1;
  for (const Sent& sent : record.ranges) {
    if (is_header(sent)) first_unsent = std::max(first_unsent, sent.end);
    if (!is_header(sent)) last_unsent = std::min(last_unsent, sent.offset - 1);
  }
  std::vector<Sent> continued;
  for (Sent& sent : record.ranges) {
    const std::uint64_t next = is_header(sent) ? first_unsent : last_unsent;
    if (next < range.offset || next >= range.offset + range.length) {
      sent.is_replaced |= sent.is_within(range);
    } else if (!sent.is_within(range) && !std::exchange(sent.is_replaced, false)) {
      continued.push_back(sent);
    }
  }
  return continued;
}

net::Task<> UnverifiedRanges::admit(artifact::File file, http::Range range, Hash hash) {
  if (file.bytes < kPeekedFileBytesMin) co_return Result<>();
  std::vector<Sent> continued;
  bool is_read = false;
  const auto close = [&](Record& record) -> Result<> {
    is_read = record.is_closed = true;
    continued = continued_by(range, record, file.bytes);
    return {};
  };
  const auto closed = co_await pool_.run([&] { return update(file.digest, close); });
  // A full or failed disk must not stop downloads.
  if (!is_read && range.length < file.bytes) co_return closed;
  for (const Sent& sent : continued) {
    KR_CO_TRY(const Digest right, co_await hash({sent.offset, sent.end - sent.offset}));
    if (right != sent.hash)
      co_return fail(Code::kConflict,
                     "the hub sent wrong bytes for the range {}-{}; request it again, or the whole file", sent.offset,
                     sent.end - 1);
  }
  co_return Result<>();
}

Result<> UnverifiedRanges::update(const Digest& file, const std::function<Result<>(Record&)>& change) {
  const std::scoped_lock lock(mutex_);
  remove_expired();
  const auto stored = file::read_all(directory_ / file.hex(), 1 << 20);
  if (!stored && stored.error().code != Code::kNotFound) return std::unexpected(stored.error());
  std::istringstream lines(stored.value_or("0"));
  Record before;
  lines >> before.is_closed;
  std::string hash;
  for (Sent sent; lines >> sent.offset >> sent.end >> hash >> sent.is_replaced; before.ranges.push_back(sent))
    sent.hash = Digest::from_hex(hash).value_or(Digest());

  Record after = before;
  KR_CHECK(change(after));
  if (after == before) return {};
  std::string text = fmt::format("{:d}\n", after.is_closed);
  for (const Sent& sent : after.ranges)
    text += fmt::format("{} {} {} {:d}\n", sent.offset, sent.end, sent.hash.hex(), sent.is_replaced);
  auto written = file::make_folders(directory_);
  if (written) written = file::replace(directory_ / file.hex(), text);
  if (!written && after.is_closed && !std::exchange(has_gap_, true))
    log::warn("hub.ranges_not_recorded", "error=\"{}\" what=\"headers wait for whole files until a restart\"",
              written.error().detail);
  return written;
}

void UnverifiedRanges::remove_expired() {
  namespace fs = std::filesystem;
  if (system_clock().monotonic() < next_sweep_) return;
  next_sweep_ = system_clock().monotonic() + std::chrono::days(1);
  std::error_code next_time;
  for (fs::directory_iterator entry(directory_, next_time), end; entry != end; entry.increment(next_time)) {
    const auto changed = entry->last_write_time(next_time);
    if (!next_time && changed + kRecordTtl < fs::file_time_type::clock::now()) fs::remove(*entry, next_time);
  }
}

}  // namespace kraken::hub
