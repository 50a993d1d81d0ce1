#include "src/node/blobs/upkeep/hash_scrubber.h"

#include <array>
#include <sstream>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/node/blobs/upkeep/file_hasher.h"
#include "src/node/blobs/upkeep/replicas.h"

namespace kraken::blobs {
namespace {

using namespace std::chrono_literals;
using Seconds = std::chrono::duration<double>;

constexpr double kSlowestBytesPerSecond = 1 << 20;
constexpr double kRequestedBytesPerSecond = 100 << 20;
constexpr std::uint64_t kSeekCostBytes = 64 << 10;  // what each file adds to its size, for the pace
constexpr unsigned kDirectories = 256;

std::uint64_t unix_seconds() { return static_cast<std::uint64_t>(system_clock().wall().time_since_epoch() / 1s); }

struct StoredFile {
  Digest digest;
  std::uint64_t bytes = 0;
};

/// Those whose digest starts with this byte.
Result<std::vector<StoredFile>> stored_files(const blob::Store& store, unsigned directory) {
  std::vector<StoredFile> files;
  const auto first = static_cast<std::uint16_t>(directory << 8);
  KR_CHECK(store.list(first, first | 0xff, [&](const Digest& digest, std::uint64_t bytes) {
    files.push_back({digest, bytes});
    return true;
  }));
  return files;
}

}  // namespace

std::string_view name(HashScrubber::Finding finding) {
  static constexpr std::array<std::string_view, 4> kFindings{"intact", "missing", "corrupt", "replaced"};
  return kFindings.at(static_cast<std::size_t>(finding));
}

HashScrubber::HashScrubber(Options options, Service& blobs, blob::Store& store, net::Workers& workers, net::Loop& loop)
    : options_(std::move(options)),
      blobs_(blobs),
      store_(store),
      hashed_bytes_(metrics::counter("kraken_scrub_hashed_bytes_total",
                                     "Bytes of blob files that were hashed to find corruption")),
      finished_at_(
          metrics::gauge("kraken_scrub_last_pass_timestamp_seconds",
                         "Unix time at which the node last finished hashing all its blob files; 0 if it never has")),
      scope_(workers, loop.executor()) {
  load();
  scope_.add({.name = "blobs.hash_scrub",
              .step = [this] { return step(); },
              .pause = [this] { return until_due(); },
              .first = net::Worker::kAtOnce,
              .woken_by = &requested_});
}

void HashScrubber::request() {
  has_request_ = true;
  requested_.notify();
}

HashScrubber::Status HashScrubber::status() const {
  const std::scoped_lock lock(mutex_);
  return status_;
}

void HashScrubber::load() {
  const auto text = file::read_all(options_.position_file, 1024);
  std::istringstream in(text.value_or(""));
  std::string format, after;
  in >> format >> position_.idle_since >> position_.finished_at >> position_.is_requested >> after;
  if (const auto digest = Digest::from_hex(after)) position_.after = *digest;
  if (!in || format != "1" || position_.idle_since > unix_seconds()) position_ = {};  // due at once
  if (!text && text.error().code == Code::kNotFound) position_.idle_since = unix_seconds();
  status_.position = position_;
}

net::Task<> HashScrubber::save(bool is_urgent) {
  {
    const std::scoped_lock lock(mutex_);
    status_.position = position_;
  }
  finished_at_.set(static_cast<double>(position_.finished_at));
  const MonotonicTime now = system_clock().monotonic();
  if (!is_urgent && now - saved_ < std::min<Duration>(options_.period / 100, 10s)) co_return Result<>();
  saved_ = now;
  const std::string text = fmt::format("1 {} {} {:d} {}\n", position_.idle_since, position_.finished_at,
                                       position_.is_requested, position_.after ? position_.after->hex() : "-");
  const auto written = co_await pool_.run([&] { return file::replace(options_.position_file, text); });
  // A full disk must not stop the scrub.
  if (!written) log::info("blobs.scrub_position_not_saved", "error=\"{}\"", written.error().detail);
  co_return Result<>();
}

net::Task<> HashScrubber::step() {
  if (until_due() <= 0s) {
    if (const bool is_requested = has_request_.exchange(false); is_requested || !position_.after) {
      position_.is_requested = is_requested;
      position_.after = Digest();
    }
    KR_CO_CHECK(co_await save(true));
    KR_CO_CHECK(co_await choose_rate());
    KR_CO_CHECK(co_await pass());
  }
  const std::uint64_t now = unix_seconds();
  const std::chrono::seconds idle(now - std::min(now, position_.idle_since));
  const Duration pause = std::min(options_.interval, options_.period / 4);
  due_at_ = system_clock().monotonic() + pause - std::min<Duration>(idle, pause);
  co_return co_await save(true);
}

Duration HashScrubber::until_due() const {
  return position_.after || has_request_ ? net::Worker::kAtOnce : due_at_ - system_clock().monotonic();
}

net::Task<> HashScrubber::choose_rate() {
  std::uint64_t total = 0;
  for (unsigned directory = 0; directory < kDirectories; ++directory) {
    const auto files = co_await pool_.run([&] { return stored_files(store_, directory); });
    if (!files || files->empty()) continue;  // pass() reports the error
    for (const StoredFile& one : *files) total += one.bytes + kSeekCostBytes;
    KR_CO_CHECK(co_await net::sleep_for(1ms));  // so that stopping need not wait for a large store
  }
  bytes_per_second_ = std::max(static_cast<double>(total) / Seconds(options_.period / 2).count(),
                               position_.is_requested ? kRequestedBytesPerSecond : kSlowestBytesPerSecond);
  next_read_ = system_clock().monotonic();
  co_return Result<>();
}

net::Task<> HashScrubber::pass() {
  const auto skip = [this](const Error& error) {
    log::warn("blobs.scrub_skipped", "error=\"{}\"", error.detail);
    const std::scoped_lock lock(mutex_);
    ++status_.unreadable;
  };
  for (unsigned directory = static_cast<unsigned char>(position_.after->raw().front()); directory < kDirectories;
       ++directory) {
    const auto files = co_await pool_.run([&] { return stored_files(store_, directory); });
    if (!files) {
      skip(files.error());
      continue;
    }
    for (const StoredFile& one : *files) {
      if (one.digest <= *position_.after) continue;
      const auto found = co_await hash(one.digest, true, Speed::kPaced);
      if (!found && found.error().code == Code::kCancelled) co_return std::unexpected(found.error());
      if (!found) skip(found.error());
      if (has_request_) co_return Result<>();
      position_.after = one.digest;
      KR_CO_CHECK(co_await save(false));
    }
  }
  position_ = {.idle_since = unix_seconds(), .finished_at = unix_seconds(), .after = {}};
  co_return Result<>();
}

net::Task<> HashScrubber::pace(std::uint64_t bytes) {
  const MonotonicTime now = system_clock().monotonic();
  const double rate = std::max(bytes_per_second_, has_request_ ? kRequestedBytesPerSecond : 0);
  // Time that was lost to a busy disk is not made up in a burst.
  next_read_ = std::max<MonotonicTime>(next_read_, now - 1s) +
               std::chrono::duration_cast<Duration>(Seconds(static_cast<double>(bytes) / rate));
  return net::sleep_for(std::max<Duration>(next_read_ - now, Duration::zero()));
}

net::Task<HashScrubber::Finding> HashScrubber::hash(Digest digest, bool replaces, Speed speed) {
  FileHasher hasher(store_.path_of(digest), digest);
  Result<std::size_t> read;
  while (read && !hasher.is_done()) {
    read = co_await pool_.run([&] { return hasher.step(); });
    hashed_bytes_.add(static_cast<double>(read.value_or(0)));
    const std::uint64_t cost = read.value_or(0) + (hasher.is_done() ? kSeekCostBytes : 0);
    // Unlike the pool, a sleep notices a cancellation.
    auto pause = speed == Speed::kPaced ? pace(cost) : net::sleep_for(0s);
    KR_CO_CHECK(co_await std::move(pause));
  }
  if (!read && read.error().code == Code::kNotFound) co_return Finding::kMissing;
  if (!read && read.error().code != Code::kCorrupt) co_return std::unexpected(read.error());
  {
    const std::scoped_lock lock(mutex_);
    ++status_.files;
    status_.corrupt += read ? 0U : 1U;
  }
  if (read || !replaces) co_return read ? Finding::kIntact : Finding::kCorrupt;
  const auto replaced = co_await blobs_.replicas.replace_corrupt(digest, [&] { return hasher.is_same_file(); });
  if (replaced) co_return Finding::kReplaced;
  if (replaced.error().code == Code::kCancelled) co_return std::unexpected(replaced.error());
  // From here on it is a missing file, which copy tasks and the Scrubber retry.
  log::warn("blobs.scrub_not_replaced", "digest={} error=\"{}\"", digest, replaced.error().detail);
  co_return Finding::kCorrupt;
}

}  // namespace kraken::blobs
