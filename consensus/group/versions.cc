// What the nodes' binaries know, and which version is in force. It rises by an operator's word alone (`kraken rollout
// finish`), once every node of the ring knows the next: until then each of them can go back to its older binary
// (docs/operations/upgrade.md).

#include <algorithm>

#include "consensus/group/engine.h"
#include "src/base/log.h"

namespace kraken::group {

std::uint32_t Engine::known_by(std::size_t peer) const {
  if (peer == self_) return kKnownVersion;
  const auto known = knows_.find(peer);
  return known == knows_.end() ? kFirstVersion : known->second;
}

std::uint32_t Engine::cluster_version() const { return system_ ? system_->feature_version : kFirstVersion; }

/// Why not to talk to a node of this label whose binary knows so much; empty if it knows enough.
std::string Engine::too_old(const std::string& label, std::uint32_t knows) const {
  if (knows >= cluster_version()) return {};
  return fmt::format(
      "{} runs an older binary (version {}) than the cluster needs since `kraken rollout finish` (version {}); on {}, "
      "install the binary that the other nodes run and restart with the same directories",
      label, knows, cluster_version(), label);
}

Rollout Engine::rollout() const {
  Rollout all{.version = cluster_version(), .next = kKnownVersion, .waits_for = {}};
  if (!system_) {
    all.waits_for.emplace_back("this node is not in a cluster yet");
    return all;
  }
  if (all.version >= all.next) return all;
  // Those that leave hold replicas until they are gone.
  for (const RingNode& row : system_->nodes) {
    if (row.state == NodeState::kDead || row.member == self_member_) continue;
    const auto slot = slot_of(row.label);
    if (!slot || !transport_->up_both(*slot) || linked_[*slot] != row.incarnation) {
      all.waits_for.push_back(fmt::format("{} is unreachable from {}", row.label, options_.label));
    } else if (known_by(*slot) < all.next) {
      all.waits_for.push_back(fmt::format("{} runs an older binary (version {})", row.label, known_by(*slot)));
    }
  }
  return all;
}

Result<RaiseVersion> Engine::raise() const {
  const Rollout now = rollout();
  if (!now.waits_for.empty())
    return fail(Code::kConflict,
                "the cluster version remains {} because not every node is known to support version {}: {}", now.version,
                now.next, fmt::join(now.waits_for, "; "));
  return RaiseVersion{.epoch = system_->epoch, .version = now.next};
}

/// An entry that this binary does not understand. To go on without it would make this replica differ from the others,
/// so nothing more is applied here. Like one that is fenced it still votes and keeps the log, since the others may need
/// it for their quorum; but no longer than its log is of a usual size. Only a start finds out whether the binary has
/// become newer, so nothing is written down.
void Engine::halt(Group& group, const std::string& why) {
  if (group.halted) {
    if (group.log_bytes > options_.limits.log_max_bytes && !group.core.view().is_leader) group.stopped = true;
    return;
  }
  group.halted = group.odd = true;
  group.fenced = fmt::format(
      "{}. Install the binary that the other nodes run and restart this node with the same directories", why);
  log::error("raft.halted", "shard={} index={} This replica has stopped: {}", group.shard.value(),
             raft::raw(group.applied) + 1, group.fenced);
  abort_proposals(group);
  close_fence(group);
}

}  // namespace kraken::group
