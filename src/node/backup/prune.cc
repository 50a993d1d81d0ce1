#include "src/node/backup/prune.h"

#include "src/node/backup/digest_set.h"
#include "src/node/backup/operations.h"
#include "src/node/backup/state.h"

namespace kraken::backup {
namespace {

constexpr std::uint64_t kDaySeconds = 24 * 3600;

struct Sweep {
  Job& job;
  const Location& location;
  DigestSet needed = {};
  DigestSet released = {};  // by the sets that expire
  bool spares_unlisted = false;
  std::uint64_t blobs = 0;
  std::uint64_t bytes = 0;

  net::Task<> collect(const Result<Set>& set, DigestSet& into) {
    if (!set) co_return std::unexpected(set.error());
    KR_CO_TRY(const Contents contents, co_await location.load(*set, "blobs"));
    if (!contents.damage.empty()) co_return fail(Code::kCorrupt, "{}", contents.damage.front());
    co_return co_await job.visit(contents.blobs, [&](const Records& records) {
      for (const BlobRecord& blob : records.blobs) into.insert(blob.digest);
      return Result<>();
    });
  }

  net::Task<> remove(const std::string& hex) {
    const auto digest = Digest::from_hex(hex);
    if (!digest || needed.contains(*digest) || (spares_unlisted && !released.contains(*digest))) co_return Result<>();
    const std::string key = blob_key(*digest);
    const auto size = co_await location.store().size(key);
    if (!job.request.dry_run) KR_CO_CHECK(co_await location.store().remove(key.substr(0, key.rfind('/') + 1)));
    job.progress.items = ++blobs;
    bytes += size.value_or(0);
    co_return Result<>();
  }

  net::Task<> run() {
    job.progress = {.phase = "deleting blobs"};
    needed.seal();
    released.seal();
    for (int prefix = 0; prefix < 256; ++prefix) {
      KR_CO_TRY(auto names, co_await location.store().names(fmt::format("{}{:02x}/", kBlobsPrefix, prefix)));
      KR_CO_CHECK(co_await for_each_item(names, kBlobsAtOnce, [this](const std::string& hex) { return remove(hex); }));
    }
    co_return Result<>();
  }
};

}  // namespace

PrunePlan plan_pruning(std::vector<Listed> sets, PrunePolicy policy, std::uint64_t now) {
  PrunePlan plan;
  std::uint64_t good = 0;
  bool has_verified = false, has_complete = false;
  for (Listed& one : sets) {
    const std::uint64_t age_days = (now - std::min(now, one.started_at)) / kDaySeconds;
    const bool is_good = one.set && !one.damaged;
    bool keep = good < std::max<std::uint64_t>(policy.keep_last, 1) || age_days < policy.keep_days;
    if (is_good && one.verified_at != 0 && !std::exchange(has_verified, true)) keep = true;
    if (is_good && !one.set->summary.is_partial() && !std::exchange(has_complete, true)) keep = true;
    if (one.is_incomplete()) keep = good == 0 && age_days == 0;  // the next backup will reuse its blobs
    good += is_good ? 1 : 0;
    if (keep) {
      plan.kept.push_back(std::move(one));
    } else {
      plan.expired.push_back(one.id);
    }
  }
  return plan;
}

net::Task<PruneResult> prune(Job& job) {
  const config::Backup& settings = job.cluster.config.backup;
  KR_CO_TRY(const Location location, co_await Location::open(job, Location::Access::kChange));
  KR_CO_TRY(const auto sets, co_await location.list());
  const PrunePolicy policy{.keep_last = job.request.keep_last.value_or(settings.keep_last),
                           .keep_days = job.request.keep_days.value_or(settings.keep_days)};
  const PrunePlan plan = plan_pruning(sets, policy, unix_now());
  const auto expires = [&](const std::string& id) { return std::ranges::contains(plan.expired, id); };

  Sweep sweep{
      .job = job, .location = location, .spares_unlisted = std::ranges::any_of(plan.kept, &Listed::is_incomplete)};
  for (const Listed& one : sets) {
    if (one.is_incomplete() || (expires(one.id) && !sweep.spares_unlisted)) continue;
    const auto read = co_await sweep.collect(one.set, expires(one.id) ? sweep.released : sweep.needed);
    if (!read && !expires(one.id))
      co_return fail(
          read.error().code,
          "nothing was pruned, because the blobs of backup {} are unknown: {}. If it is damaged, delete {}{}", one.id,
          read.error().detail, kSetsPrefix, one.id);
  }
  for (const std::string& id : plan.expired) {
    if (!job.request.dry_run) KR_CO_CHECK(co_await location.remove_set(id));
    KR_CO_CHECK(co_await job.emit("expired", "expired: " + id, {{"id", id}}));
  }
  if (!job.request.dry_run)
    KR_CO_CHECK(co_await update_state(job.metadata, [&](State& state) {
      return std::erase_if(state.recent, [&](const Recent& recent) { return expires(recent.summary.id); }) > 0;
    }));
  KR_CO_CHECK(co_await sweep.run());
  co_return PruneResult{.kept_backups = plan.kept.size(),
                        .deleted_backups = plan.expired.size(),
                        .deleted_blobs = sweep.blobs,
                        .deleted_bytes = sweep.bytes};
}

}  // namespace kraken::backup
