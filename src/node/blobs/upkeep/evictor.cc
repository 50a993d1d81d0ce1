#include "src/node/blobs/upkeep/evictor.h"

#include <algorithm>
#include <vector>

#include "src/base/log.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/backing.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/metadata/pages.h"
#include "src/node/metadata/worth.h"

namespace kraken::blobs {
namespace {

constexpr Duration kRestPerRow = std::chrono::milliseconds(1);  // for which a survey stays current
constexpr Duration kWatchInterval = std::chrono::seconds(2);
// Nothing tells this node when a blob that it waits for is committed or written back.
constexpr Duration kBusyInterval = std::chrono::milliseconds(200);
constexpr std::uint32_t kQuietPercent = 5;
constexpr int kRecentLooks = 5;            // within so many intervals
constexpr std::size_t kVictimsMax = 1000;  // confirmed before the first one goes
constexpr std::size_t kDoubtedMax = 1000;  // in one survey

std::uint64_t share(std::uint64_t bytes, std::uint32_t percent) { return bytes / 100 * percent; }

}  // namespace

struct Evictor::Scan {
  blob::Survey found;
  std::set<Digest> pinned;
  std::size_t rows = 0;
  std::size_t unmarked = 0;             // rows of large blobs that look required
  std::vector<std::size_t> named = {};  // the hashes of the digests that this store holds, until the walk
};

Evictor::Evictor(EvictorOptions options, metadata::Client& metadata, Service& blobs, blob::Store& store,
                 net::FilePool& pool, net::Workers& workers, net::Loop& loop)
    : options_(std::move(options)),
      metadata_(metadata),
      blobs_(blobs),
      store_(store),
      pool_(pool),
      scope_(workers, loop.executor()) {
  look_at_backends();
  scope_.add(
      {.name = "blobs.evict",
       .step = [this] { return step(); },
       .pause = [this] { return ledger_.has_waiters() ? kBusyInterval : std::min(options_.interval, kWatchInterval); },
       .woken_by = &blobs.disk.demand(),
       .retry = Backoff{kBusyInterval, kWatchInterval},
       .on_failure = {log::Level::kWarn, "blobs.eviction_failed"}});
}

bool Evictor::look_at_backends() {
  if (!options_.backends->is_used()) return false;
  if (!std::exchange(has_begun_, true)) ledger_.expect_surveys();
  has_upstream_ = has_upstream(*options_.backends);
  return true;
}

net::Task<> Evictor::step() {
  if (!look_at_backends()) co_return Result<>();
  KR_CO_CHECK(co_await serve());
  const bool is_short = ledger_.has_waiters() || !ledger_.has_free(0);
  if (is_short) blobs_.disk.set_evicts(true);
  const bool is_trim_due = system_clock().monotonic() >= next_trim_;
  if (ledger_.is_survey_due() && (is_short || is_trim_due || !has_surveyed_)) {
    const auto surveyed = co_await survey();
    // With space to spare, the last survey will do until the metadata can be read again.
    if (is_short) KR_CO_CHECK(surveyed);
    KR_CO_CHECK(co_await serve());
  }
  if (!is_trim_due) co_return Result<>();
  KR_CO_CHECK(co_await trim());
  next_trim_ = system_clock().monotonic() + options_.interval;
  co_return Result<>();
}

net::Task<> Evictor::serve() {
  for (;;) {
    KR_CO_CHECK(co_await blobs_.disk.stop_seeding(ledger_.plan().in_the_way));
    blob::Ledger::Plan plan = ledger_.plan();
    if (plan.victims.empty() && !plan.needs_survey) co_return Result<>();
    blobs_.disk.set_evicts(true);
    plan.victims.resize(std::min(plan.victims.size(), kVictimsMax));
    if (!plan.victims.empty()) KR_CO_CHECK(co_await evict_all(std::move(plan.victims)));
    if (ledger_.plan().needs_survey) KR_CO_CHECK(co_await survey());
  }
}

net::Task<bool> Evictor::may_go(Digest digest, const std::set<Digest>& pinned) {
  if (pinned.contains(digest)) co_return false;
  const bool is_stray = strays_.contains(digest);
  const auto read = is_stray ? metadata::Read::kLinearizable : metadata::Read::kLocal;
  KR_CO_TRY(const auto found, co_await metadata_.blobs.get(digest, false, read));
  if (is_stray) {
    KR_CO_TRY(const StrayRules rules, co_await strays_.rules());
    if (rules.is_spare(found)) co_return true;
  }
  if (!may_leave(digest, found, store_.id(), kAnyBlob)) co_return false;
  co_return co_await can_get_back(*options_.backends, metadata_, digest, *found.row, metadata::Read::kLinearizable);
}

net::Task<> Evictor::evict_all(std::vector<blob::Cached> victims) {
  KR_CO_TRY(const auto pinned, co_await options_.pinned());
  bool is_confirmed = true;
  for (const blob::Cached& victim : victims) {
    KR_CO_TRY(const bool is_free_to_go, co_await may_go(victim.digest, pinned));
    if (!is_free_to_go) ledger_.keep(victim.digest);
    is_confirmed = is_confirmed && is_free_to_go;
  }
  // A backend can still prevent an eviction, so its blobs go first.
  std::ranges::sort(victims, {}, [](const blob::Cached& victim) { return std::pair(!victim.is_durable, victim); });
  std::uint64_t freed = 0;
  for (const blob::Cached& victim : victims) {
    if (!is_confirmed || !ledger_.is_evictable(victim.digest) || ledger_.plan().victims.empty()) break;
    KR_CO_TRY(const std::uint64_t bytes, co_await evict(victim, kAnyBlob));
    is_confirmed = bytes == victim.bytes;
    freed += bytes;
  }
  if (freed > 0) log::info("blobs.evicted", "bytes={}", freed);
  co_return Result<>();
}

net::Task<std::uint64_t> Evictor::evict(blob::Cached blob, Evictable what) {
  auto evicting =
      strays_.contains(blob.digest) ? evict_stray(blob.digest, what) : blobs_.cache.evict(blob.digest, what);
  const auto evicted = co_await std::move(evicting);
  if (evicted || evicted.error().code == Code::kCancelled) co_return evicted;
  const Error& error = evicted.error();
  if (error.code == Code::kOutcomeUnknown) strays_.add(blob.digest);
  if (error.code != Code::kConflict && error.code != Code::kNotFound) {
    log::info("blobs.not_evicted", "digest={} error=\"{}\"", blob.digest, error.detail);
    // Upstream blobs need no backend's response, so they go in the meantime.
    if (blob.is_durable && error.retryable() && error.refused != Refused::kObject) ledger_.keep_durable();
    // It counts as read, so that the next survey does not put it in front of the others again.
    std::ignore = co_await pool_.run([&]() -> Result<> {
      KR_TRY(const auto opened, store_.open_blob(blob.digest));
      store_.note_read(opened);
      return {};
    });
  }
  ledger_.keep(blob.digest);
  co_return std::uint64_t{0};
}

net::Task<std::uint64_t> Evictor::evict_stray(Digest digest, Evictable what) {
  KR_CO_TRY(const StrayRules rules, co_await strays_.rules());
  const auto dropped = co_await blobs_.replicas.drop_stray(digest, rules.orphans);
  if (dropped || dropped.error().code != Code::kConflict) co_return dropped;
  co_return co_await blobs_.cache.evict(digest, what);  // it may have been recorded since the survey
}

std::uint64_t Evictor::excess() const {
  const blob::Ledger::Usage usage = ledger_.usage();
  const std::uint64_t used = usage.total - std::min(usage.free, usage.total);
  const std::uint32_t down_to = std::min(options_.down_to, options_.above);
  if (options_.above > 0 && used > share(usage.total, options_.above)) {
    blobs_.disk.set_evicts(true);
    return used - share(usage.total, down_to);
  }
  // Not at once: repair would bring back what has just gone.
  const bool is_low = options_.above == 0 || used <= share(usage.total, down_to - std::min(down_to, kQuietPercent));
  if (is_low && ledger_.has_free(share(usage.total, kQuietPercent))) blobs_.disk.set_evicts(false);
  return 0;
}

std::optional<WallTime> Evictor::idle_before() const {
  const Duration age = system_clock().monotonic() - began_;
  if (options_.idle <= Duration::zero() || age < options_.idle) return std::nullopt;
  return began_wall_ + std::chrono::duration_cast<WallTime::duration>(age - options_.idle);
}

net::Task<> Evictor::trim() {
  const std::uint64_t wanted = excess();
  // What has just come back would go in the middle of being pulled.
  const WallTime recently = system_clock().wall() - kRecentLooks * options_.interval;
  const std::optional<WallTime> before = wanted > 0 ? std::optional(recently) : idle_before();
  if (!before) co_return Result<>();
  std::vector<blob::Cached> unread = ledger_.unread_since(*before);
  if (wanted == 0) std::erase_if(unread, std::not_fn(&blob::Cached::is_durable));
  std::set<Digest> pinned;
  if (!unread.empty()) {
    KR_CO_TRY(pinned, co_await options_.pinned());
  }
  const Evictable what{.cached = wanted > 0};
  std::uint64_t freed = 0;
  for (const blob::Cached& blob : unread) {
    if (wanted > 0 && freed >= wanted) break;
    if (ledger_.has_waiters()) KR_CO_CHECK(co_await serve());
    const auto read_at = co_await pool_.run([&] { return store_.read_at(blob.digest); });
    if (!read_at || *read_at >= *before || pinned.contains(blob.digest)) continue;
    KR_CO_CHECK(co_await blobs_.disk.stop_seeding(std::vector{blob.digest}));
    if (!ledger_.is_evictable(blob.digest)) continue;
    KR_CO_TRY(const std::uint64_t bytes, co_await evict(blob, what));
    freed += bytes;
  }
  if (freed > 0) log::info("blobs.evicted", "bytes={}", freed);
  if (const blob::Ledger::Usage left = ledger_.usage(); freed + left.evictable + left.open < wanted)
    log::warn("blobs.disk_stays_full",
              "missing_bytes={} what=\"the remaining blobs are pinned or have no copy in a durable backend, so none "
              "can be evicted; add disk space\"",
              wanted - freed);
  co_return Result<>();
}

net::Task<bool> Evictor::is_refetchable(Scan& scan, Digest digest, const metadata::BlobRow& row) {
  const bool was_fetched = scan.found.unrecorded.erase(digest) > 0;
  if (row.size <= kSmallBlobBytes) co_return row.is_cached() && has_upstream_;
  if (metadata::worth_of(row) != metadata::Worth::kRequired) co_return has_upstream_ || row.has_durable_backend();
  if (!has_upstream_) co_return false;
  // A cached blob lacks its marker just after its fetch, and once a pushed image has referenced it. Only its users
  // tell it from a pushed one, so each survey asks for those of some more blobs.
  const std::size_t index = scan.unmarked++;
  if (!was_fetched && (index < first_doubted_ || index >= first_doubted_ + kDoubtedMax)) co_return false;
  co_return co_await can_get_back(*options_.backends, metadata_, digest, row, metadata::Read::kLocal);
}

net::Task<> Evictor::scan_shard(Scan& scan, metadata::ShardId shard) {
  for (metadata::Pages pages(metadata_, shard, metadata::state::ListBlobs(), metadata::Read::kLocal);
       pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    scan.rows += page.blobs.size();
    std::vector<blob::Cached> cached;
    for (const auto& [digest, row] : page.blobs) {
      if (row.holder(store_.id()) == nullptr) continue;
      strays_.forget(digest);
      if (!has_walked_) scan.named.push_back(std::hash<Digest>()(digest));
      KR_CO_TRY(const bool is_cached, co_await is_refetchable(scan, digest, row));
      if (!is_cached) {
        scan.found.required_bytes += row.size;
      } else if (scan.pinned.contains(digest)) {
        scan.found.pinned_bytes += row.size;
      } else {
        cached.push_back({row.size <= kSmallBlobBytes, {}, digest, row.size, row.has_durable_backend()});
      }
    }
    const auto list = [&] {
      for (blob::Cached& blob : cached) {
        const auto read_at = store_.read_at(blob.digest);
        if (!read_at) continue;
        blob.read_at = *read_at;
        scan.found.add(blob);
      }
      return Result<>();
    };
    if (!cached.empty()) KR_CO_CHECK(co_await pool_.run(list));
  }
  co_return Result<>();
}

net::Task<> Evictor::scan_strays(Scan& scan) {
  // A shard that could not be read may name any file.
  if (!scan.found.is_partial) {
    for (const Digest& digest : scan.found.unrecorded) strays_.add(digest);
    KR_CO_TRY(const StrayRules rules, co_await strays_.rules());
    if (rules.orphans == Orphans::kGo && !std::exchange(has_walked_, true)) {
      const auto walked = co_await strays_.walk(std::move(scan.named));
      if (!walked) log::warn("blobs.files_not_listed", "error=\"{}\"", walked.error().detail);
    }
  }
  co_return co_await strays_.list(scan.found, scan.pinned);
}

net::Task<> Evictor::survey() {
  Scan scan{.found = ledger_.begin_survey(), .pinned = {}};
  KR_CO_TRY(scan.pinned, co_await options_.pinned());
  for (std::uint32_t i = 0; i < metadata_.shards().count(); ++i) {
    const auto scanned = co_await scan_shard(scan, metadata_.shards().at(i));
    if (!scanned && scanned.error().code == Code::kCancelled) co_return scanned;
    if (!scanned) scan.found.is_partial = true;
  }
  KR_CO_CHECK(co_await scan_strays(scan));
  first_doubted_ = first_doubted_ + kDoubtedMax < scan.unmarked ? first_doubted_ + kDoubtedMax : 0;
  has_surveyed_ = !scan.found.is_partial;
  const auto rows = static_cast<std::int64_t>(scan.rows + scan.pinned.size());
  scan.found.current_until = system_clock().monotonic() + kRestPerRow * rows;
  ledger_.end_survey(std::move(scan.found));
  co_return Result<>();
}

}  // namespace kraken::blobs
