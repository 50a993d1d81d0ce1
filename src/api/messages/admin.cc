#include "src/api/messages/admin.h"

#include <algorithm>

#include "src/api/messages/upkeep.h"
#include "src/base/json_fields.h"

namespace kraken::admin {

void health::RepairWork::add(const health::RepairWork& other) {
  epoch = std::max(epoch, other.epoch);
  copies_left += other.copies_left;
  bytes_left += other.bytes_left;
  let_go_left += other.let_go_left;
  without_copy += other.without_copy;
  bytes_per_second += other.bytes_per_second;
  waits_for.insert(other.waits_for.begin(), other.waits_for.end());
  if (bytes_per_second > 0 && bytes_left > 0) eta_s = static_cast<double>(bytes_left) / bytes_per_second;
}  // namespace kraken::admin

void GarbageSum::add(const GarbageSum& other) {
  blobs += other.blobs;
  bytes += other.bytes;
  if (other.next_s && (!next_s || other.next_s < next_s)) next_s = other.next_s;
}

bool RepairProgress::has_moved_since(const RepairProgress& before) const {
  const auto counts = [](const RepairProgress& at) {
    return std::tie(at.epoch, at.shards.satisfied, at.copies_left, at.bytes_left, at.let_go_left, at.bytes_per_second,
                    at.steps);
  };
  return counts(*this) != counts(before) ||
         std::ranges::any_of(events, [](const auto& one) { return one.error.empty(); });
}

std::string RingStatus::pending_change() const {
  if (!waits_for.empty() || changes.empty()) return waits_for;
  return fmt::format("the hashstate's change to {} has not been adopted yet", fmt::join(changes, ", "));
}

std::string ClusterStatus::pending_ring_change() const {
  std::string reason;
  for (const NodeStatus& node : nodes)
    if (!node.leaves && (reason.empty() || !node.ring.waits_for.empty())) reason = node.ring.pending_change();
  return reason;
}

RingStatus ClusterStatus::newest_ring() const {
  const auto newest = std::ranges::max_element(nodes, {}, [](const NodeStatus& node) { return node.ring.epoch; });
  return newest == nodes.end() ? RingStatus() : newest->ring;
}

std::uint64_t ClusterStatus::shards_to_repair() const {
  return summary.total > repair.shards_led ? summary.total - 1 : repair.shards_led;
}

}  // namespace kraken::admin

namespace kraken {

KR_MESSAGES(health::ClusterStatus, health::NodeStatus, health::RolloutStatus, admin::PeerSummary, admin::Events,
            admin::Checks, admin::AgentPull, admin::Pulls, admin::Fetches, admin::SwarmLook, admin::RightsState,
            admin::NodeRepairStart, admin::RepairStart, admin::NodeRepairProgress, admin::RepairProgress,
            admin::RepairPlan, admin::GcStatus, admin::BlobExplanation, admin::GcLine, admin::PendingTasks,
            nlohmann::ordered_json)

}  // namespace kraken
