#include "src/api/messages/status.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "src/base/printable.h"

namespace kraken::health {

std::string problem_text(const Problem& problem) {
  const std::string& node = problem.node;
  return printable((node.empty() ? "" : node + ": ") + problem.text);
}

std::string problem_next(const Problem& problem) {
  const std::string& node = problem.node;
  return printable(problem.next + (node.empty() ? "" : "  # on " + node));
}

std::string state_of(const NodeStatus& node) {
  if (!node.up) return "down";
  if (node.leaves) return "leaving";
  if (!node.ready) return "waiting";
  return node.takes_no_pushes.empty() ? "ready" : "no pushes";
}

std::string state_of(const BackendStatus& backend) {
  if (!backend.why.empty()) return "failing";
  return backend.written ? "no failed writes" : "read-only";
}

bool ClusterStatus::has_problem(ProblemCode code) const {
  return std::ranges::any_of(problems, [code](const Problem& problem) { return problem.is(code); });
}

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

}  // namespace kraken::health
