#include "src/admin/messages.h"

#include <algorithm>

#include "src/base/json_fields.h"

namespace kraken::admin {

void RepairWork::add(const RepairWork& other) {
  epoch = std::max(epoch, other.epoch);
  copies_left += other.copies_left;
  bytes_left += other.bytes_left;
  let_go_left += other.let_go_left;
  without_copy += other.without_copy;
  bytes_per_second += other.bytes_per_second;
  waits_for.insert(other.waits_for.begin(), other.waits_for.end());
  if (bytes_per_second > 0 && bytes_left > 0) eta_s = static_cast<double>(bytes_left) / bytes_per_second;
}

RingStatus ClusterStatus::newest_ring() const {
  const auto newest = std::ranges::max_element(nodes, {}, [](const NodeStatus& node) { return node.ring.epoch; });
  return newest == nodes.end() ? RingStatus() : newest->ring;
}

bool ClusterStatus::has_problem(std::string_view code) const {
  return std::ranges::count(problems, code, &Problem::code) > 0;
}

std::uint64_t ClusterStatus::shards_to_repair() const {
  return summary.total > repair.shards_led ? summary.total - 1 : repair.shards_led;
}

}  // namespace kraken::admin

namespace kraken {

KR_MESSAGES(admin::ClusterStatus, admin::NodeStatus, admin::RolloutStatus, admin::PeerSummary, admin::Events,
            admin::Checks, admin::AgentPull, admin::Pulls, admin::SwarmLook, admin::RightsState, admin::NodeRepairStart,
            admin::RepairStart, admin::NodeRepairProgress, admin::RepairProgress, admin::RepairPlan,
            nlohmann::ordered_json)

}  // namespace kraken
