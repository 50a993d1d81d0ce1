#include "src/api/messages/admin.h"

#include <algorithm>

#include "src/api/messages/upkeep.h"
#include "src/base/json_fields.h"

namespace kraken::admin {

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

}  // namespace kraken::admin

namespace kraken {

KR_MESSAGES(health::ClusterStatus, health::NodeStatus, health::RolloutStatus, admin::PeerSummary, admin::Events,
            admin::Checks, admin::AgentPull, admin::Pulls, admin::Fetches, admin::SwarmLook, admin::RightsState,
            admin::NodeRepairStart, admin::RepairStart, admin::NodeRepairProgress, admin::RepairProgress,
            admin::RepairPlan, admin::GcStatus, admin::BlobExplanation, admin::GcLine, admin::PendingTasks,
            nlohmann::ordered_json)

}  // namespace kraken
