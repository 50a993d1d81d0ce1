#include "src/agent/condition.h"

#include <utility>

#include "src/agent/cache/storage.h"
#include "src/agent/cluster/cluster.h"
#include "src/agent/names/tag_lookup.h"
#include "src/base/file.h"
#include "src/net/certificates.h"
#include "src/p2p/scheduler.h"

namespace kraken::agent {

Condition::Condition(const config::AgentConfig& config, Cluster& cluster, p2p::Scheduler& scheduler,
                     const TagLookup& tags, const Storage& storage, const net::Certificates& certificates,
                     const net::Workers& workers)
    : config_(config),
      cluster_(cluster),
      scheduler_(scheduler),
      tags_(tags),
      storage_(storage),
      certificates_(certificates),
      workers_(workers) {
  vitals::measure_ready(false);
  measure();
}

vitals::Disk Condition::disk() const {
  const std::string path = config_.cache_dir();
  const auto space = file::disk_space(path);
  const std::uint64_t reserve = config_.store.reserve.of(space ? space->total_bytes : 0);
  return {.store = "cache", .path = path, .reserve_bytes = reserve, .full = space && space->available_bytes < reserve};
}

void Condition::note_heartbeat(const Error* error) {
  const std::scoped_lock lock(mutex_);
  accepted_ = error != nullptr && error->refused == Refused::kLogin ? std::unexpected(*error) : Result<>();
}

std::string Condition::limitation(const vitals::Disk& cache) const {
  if (const std::string failure = storage_.failure(); !failure.empty())
    return fmt::format(
        "the cache cannot be written ({}): blobs are streamed to clients without being cached. Repair the disk",
        failure);
  if (cache.full)
    return fmt::format(
        "the disk of {} is full (free space is below store.reserve): blobs that do not fit are streamed to clients "
        "without being cached. Free some space",
        cache.path);
  if (std::string problem = certificates_.problem(); !problem.empty()) return problem;
  if (is_left_out_)
    return "the cluster's peers refuse plaintext, so this agent downloads from the nodes alone; remove its "
           "`p2p.encryption: off`, and enroll it if it has no certificate";
  return tags_.problem();
}

net::Task<Condition::Findings> Condition::look(bool is_cluster_ready) {
  Findings found;
  const auto note = [&found](const Result<>& result) {
    if (!result) found.not_ready += (found.not_ready.empty() ? "" : "\n") + result.error().detail;
  };
  const auto alive = co_await scheduler_.probe(config_.scheduler.probe_timeout);
  note(alive);
  if (const std::scoped_lock lock(mutex_); !accepted_) note(accepted_);
  if (!is_cluster_ready) {
    const auto build_index = co_await cluster_.build_index_ready();
    note(build_index);
    const auto tracker = co_await cluster_.tracker_ready();
    note(tracker);
  }
  const vitals::Disk cache = disk();
  found.lacks = limitation(cache);
  const auto outage = found.problem().empty() ? net::Outage::kNone : net::Outage::kReported;
  found.failing_workers = failing_workers_.describe(workers_.status(), outage);
  vitals::measure_ready(found.not_ready.empty());
  vitals::measure(cache);
  co_return found;
}

}  // namespace kraken::agent
