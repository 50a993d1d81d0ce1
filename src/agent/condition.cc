#include "src/agent/condition.h"

#include <utility>

#include "src/agent/cache/storage.h"
#include "src/agent/cluster/cluster.h"
#include "src/agent/names/tag_lookup.h"
#include "src/base/file.h"
#include "src/net/certificates.h"
#include "src/p2p/scheduler.h"

namespace kraken::agent {

Condition::Condition(Cluster& cluster, p2p::Scheduler& scheduler, const TagLookup& tags, const Storage& storage,
                     std::string cache, DiskAmount reserve, Duration probe_timeout)
    : cluster_(cluster),
      scheduler_(scheduler),
      tags_(tags),
      storage_(storage),
      cache_(std::move(cache)),
      reserve_(reserve),
      probe_timeout_(probe_timeout) {
  vitals::measure_ready(false);
  measure();
}

vitals::Disk Condition::disk() const {
  const auto space = file::disk_space(cache_);
  const std::uint64_t reserve = reserve_.of(space ? space->total_bytes : 0);
  return {
      .store = "cache", .path = cache_, .reserve_bytes = reserve, .full = space && space->available_bytes < reserve};
}

void Condition::note_heartbeat(const Error* error) {
  const std::scoped_lock lock(mutex_);
  accepted_ = error != nullptr && error->refused == Refused::kLogin ? std::unexpected(*error) : Result<>();
}

net::Task<Condition::Seen> Condition::look(bool is_cluster_ready) {
  Seen seen;
  const auto note = [&seen](const Result<>& result) {
    if (!result) seen.not_ready += (seen.not_ready.empty() ? "" : "\n") + result.error().detail;
  };
  const auto alive = co_await scheduler_.probe(probe_timeout_);
  note(alive);
  if (const std::scoped_lock lock(mutex_); !accepted_) note(accepted_);
  if (!is_cluster_ready) {
    const auto build_index = co_await cluster_.build_index_ready();
    note(build_index);
    const auto tracker = co_await cluster_.tracker_ready();
    note(tracker);
  }
  const vitals::Disk cache = disk();
  if (const std::string failure = storage_.failure(); !failure.empty())
    seen.lacks = fmt::format(
        "the cache cannot be written ({}): blobs are streamed to clients without being cached. Repair the disk",
        failure);
  else if (cache.full)
    seen.lacks = fmt::format(
        "the disk of {} is full (free space is below store.reserve): blobs that do not fit are streamed to clients "
        "without being cached. Free some space",
        cache_);
  else if (certificates_)
    seen.lacks = certificates_->problem();
  if (seen.lacks.empty() && is_left_out_)
    seen.lacks =
        "the cluster's peers refuse plaintext, so this agent downloads from the nodes alone; remove its "
        "`p2p.encryption: off`, and enroll it if it has no certificate";
  if (seen.lacks.empty()) seen.lacks = tags_.problem();
  vitals::measure_ready(seen.not_ready.empty());
  vitals::measure(cache);
  co_return seen;
}

}  // namespace kraken::agent
