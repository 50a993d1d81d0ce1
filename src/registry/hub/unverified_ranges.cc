#include "src/registry/hub/unverified_ranges.h"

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
constexpr std::size_t kRereadsPerRangeMax = 256;
constexpr std::chrono::seconds kRereadTtl{600};

std::int64_t unix_seconds() { return system_clock().wall().time_since_epoch() / std::chrono::seconds(1); }

}  // namespace

bool is_header_or_footer(http::Range range, std::uint64_t file_bytes) {
  return file_bytes >= kPeekedFileBytesMin &&
         (range.offset + range.length <= std::min(kHeaderBytesMax, file_bytes / 4) ||
          file_bytes - range.offset <= std::min(kFooterBytesMax, file_bytes / 4));
}

UnverifiedRanges::Client UnverifiedRanges::client_of(const http::RequestHead& head) {
  return Digest::of(fmt::format("{} {}", head.remote_address, head.headers.first("User-Agent"))).hex().substr(0, 16);
}

void UnverifiedRanges::Sent::note_reread(const Client& client, http::Range range) {
  if (!is_within(range)) return;
  rereads[client] = unix_seconds() + kRereadTtl.count();
  if (rereads.size() > kRereadsPerRangeMax)
    rereads.erase(std::ranges::min_element(rereads, {}, [](const auto& reread) { return reread.second; }));
}

bool UnverifiedRanges::Sent::take_reread(const Client& client) {
  const auto reread = rereads.extract(client);
  return reread && unix_seconds() < reread.mapped();
}

UnverifiedRanges::Record UnverifiedRanges::Record::parse(const std::string& text) {
  Record record;
  std::istringstream lines(text);
  lines >> record.is_closed >> std::ws;
  for (std::string line; std::getline(lines, line);) {
    std::istringstream fields(line);
    Sent sent;
    std::string word;
    if (!(fields >> sent.offset >> sent.end >> word)) continue;
    sent.hash = Digest::from_hex(word).value_or(Digest());
    for (std::int64_t until = 0; fields >> word >> until;) sent.rereads[word] = until;
    record.ranges.push_back(std::move(sent));
  }
  return record;
}

std::string UnverifiedRanges::Record::text() const {
  std::string lines = fmt::format("{:d}\n", is_closed);
  for (const Sent& sent : ranges) {
    lines += fmt::format("{} {} {}", sent.offset, sent.end, sent.hash.hex());
    for (const auto& [client, until] : sent.rereads) lines += fmt::format(" {} {}", client, until);
    lines += '\n';
  }
  return lines;
}

net::Task<> UnverifiedRanges::add(Client client, Digest file, std::uint64_t offset, std::string_view bytes) {
  co_return co_await pool_.run([&] {
    const Sent sent{offset, offset + bytes.size(), Digest::of(bytes)};
    return update(file, [&](Record& record) -> Result<> {
      const auto is_same = [&](const Sent& earlier) { return earlier.offset == offset && earlier.hash == sent.hash; };
      if (std::ranges::none_of(record.ranges, is_same)) record.ranges.push_back(sent);
      for (Sent& earlier : record.ranges) {
        if (is_same(earlier)) {
          earlier.rereads.erase(client);
        } else {
          earlier.note_reread(client, {offset, bytes.size()});
        }
      }
      if (has_gap_ || record.is_closed || record.ranges.size() > kRangesPerFileMax)
        return fail(Code::kConflict, "the file has to be verified first");
      return {};
    });
  });
}

std::vector<UnverifiedRanges::Sent> UnverifiedRanges::continued_by(const Client& client, http::Range range,
                                                                   Record& record, std::uint64_t file_bytes) {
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
      sent.note_reread(client, range);
    } else if (!sent.is_within(range) && !sent.take_reread(client)) {
      continued.push_back(sent);
    }
  }
  return continued;
}

net::Task<> UnverifiedRanges::admit(Client client, artifact::File file, http::Range range, Hash hash) {
  if (file.bytes < kPeekedFileBytesMin) co_return Result<>();
  std::vector<Sent> continued;
  bool is_read = false;
  const auto close = [&](Record& record) -> Result<> {
    is_read = record.is_closed = true;
    continued = continued_by(client, range, record, file.bytes);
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
  const Record before = Record::parse(stored.value_or("0"));
  Record after = before;
  KR_CHECK(change(after));
  if (after == before) return {};
  auto written = file::make_folders(directory_);
  if (written) written = file::replace(directory_ / file.hex(), after.text());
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
