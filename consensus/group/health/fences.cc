#include "consensus/group/health/fences.h"

#include <algorithm>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"
#include "src/base/log.h"

namespace kraken::group {

void Fences::raise(Replica& replica, Cause cause, std::string reason) {
  shards_[replica.shard.value()].reasons[cause] = std::move(reason);
  update(replica);
  fenced_(replica);
}

void Fences::lift(Replica& replica, std::initializer_list<Cause> causes, std::string_view why) {
  const bool was_fenced = !replica.fenced.empty();
  for (const Cause cause : causes) shards_[replica.shard.value()].reasons[cause].clear();
  update(replica);
  if (was_fenced && replica.fenced.empty())
    log::warn("raft.fence_lifted", "shard={} This replica serves the shard again: {}", replica.shard.value(), why);
}

bool Fences::must_not_lead(const Replica& replica) const {
  if (context_.now() < shards_[replica.shard.value()].may_lead_until) return false;
  return has(replica, kNewerEntry) || has(replica, kUnreadable) || has(replica, kOutvoted);
}

void Fences::update(Replica& replica) {
  replica.fenced.clear();
  for (const std::string& reason : shards_[replica.shard.value()].reasons)
    if (replica.fenced.empty()) replica.fenced = reason;
  replicas_.set_readable(replica.shard, replica.fenced.empty() || mutant(Mutant::kFencedServes));
  replicas_.set_barred(replica, must_not_lead(replica));
  count();
  context_.request_turn();
}

void Fences::halt(Replica& replica, const std::string& why) {
  if (has(replica, kNewerEntry)) {
    // Its log cannot be compacted, so it must stop growing at some point.
    if (replica.log.bytes() > context_.options.limits.log_max_bytes && !replica.leads()) replica.stopped = true;
    return;
  }
  raise(replica, kNewerEntry,
        why + ". Install the binary that the other nodes run and restart this node with the same directories");
  log::error("raft.halted", "shard={} index={} This replica has stopped: {}", replica.shard.value(),
             raft::raw(replica.applied) + 1, replica.fenced);
}

/// A fenced replica with the longest log denies its vote to the healthy ones. It must win an election itself and
/// replicate that log before one of them can take over.
void Fences::break_deadlocks() {
  const Duration patience = 3 * context_.options.timings.election_max;
  for (Replica* replica : replicas_.all()) {
    if (replica->fenced.empty()) continue;
    if (!replica->leads() && context_.now() - replica->led > patience && !mutant(Mutant::kFencedNeverLeads))
      shards_[replica->shard.value()].may_lead_until = context_.now() + patience;
    if (const bool barred = must_not_lead(*replica); barred != replica->barred) replicas_.set_barred(*replica, barred);
  }
}

void Fences::on_destroying(const Replica& replica) {
  shards_[replica.shard.value()] = {};
  count();
}

void Fences::count() const {
  const auto fenced =
      std::ranges::count_if(replicas_.all(), [](const Replica* replica) { return !replica->fenced.empty(); });
  counters().fenced.set(static_cast<double>(fenced));
}

}  // namespace kraken::group
