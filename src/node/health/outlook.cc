#include "src/node/health/outlook.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "src/base/human.h"

namespace kraken::health {
namespace {

constexpr double kSeen = 10;

void add(std::string& list, const std::string& one, const char* between = ", ") {
  list += (list.empty() ? "" : between) + one;
}

struct Held {
  std::string why;  // empty: by nothing
  bool lag = true;  // only by those that have not caught up: it passes by itself
};

/// What keeps every other node where it is: a shard that would be without a quorum.
Held held_by(const ClusterStatus& status) {
  const auto& nodes = status.nodes;
  if (const auto missing = missing_for_quorum(status); !missing.empty())
    return {.why = fmt::format("no quorum without {}", fmt::join(missing, ", ")), .lag = false};
  std::size_t without_leader = 0;
  std::map<std::string, std::size_t> lacking;
  for (const ShardStatus& shard : status.shards) {
    if (shard.leader.empty()) ++without_leader;
    for (const std::string& label : shard.lacks.value_or(Strings())) ++lacking[label];
  }
  std::string lag;
  std::string why;
  for (const NodeStatus& node : nodes) {
    const std::string label = node.label;
    const bool was_lacking = lacking.erase(label) > 0;
    const RingStatus& ring = node.ring;
    if (node.leaves) continue;
    if (is_guest(node, nodes)) {
      if (was_lacking)
        add(why, fmt::format("{} has an empty disk and is waiting for `kraken repair replace {}`", label, label));
    } else if (!node.up) {
      add(why, label + " is unreachable");
    } else if (ring.filling) {
      add(why, fmt::format("{} started with an empty disk and has restored {} of its {} shards", label, ring.here,
                           ring.belong));
    } else if (!node.ready) {
      add(why, fmt::format("{} is not ready ({})", label, node.not_ready));
    } else if (was_lacking) {
      add(lag, label + " has not caught up");
    }
  }
  std::set<std::string> blocked;
  for (const NodeStatus& node : nodes)
    for (const ClosedPorts& closed : node.closed_ports)
      if (closed.replication && !node.leaves) blocked.insert(closed.node);
  for (const std::string& label : blocked) add(why, label + " has a closed port");
  // Nobody's that is there: the folder that a label had before, or a node that only its shards remember.
  if (why.empty() && lag.empty())
    for (const auto& [label, count] : lacking)
      add(why, fmt::format("{} shards need a voter to replace {}", count, label));
  if (without_leader > 0) add(why, fmt::format("{} shards have no leader", without_leader));
  const bool only_lag = why.empty();
  if (!lag.empty()) add(why, lag);
  return {.why = std::move(why), .lag = only_lag};
}

/// With these up already nothing can be written: full disks, or too few of them.
std::string refusing(const std::vector<NodeStatus>& nodes) {
  std::string labels;
  for (const NodeStatus& node : nodes)
    if (!node.takes_no_pushes.empty() && !node.leaves && !is_guest(node, nodes)) add(labels, node.label);
  return labels.empty() ? "" : "pushes are rejected by " + labels;
}

/// What a second disk could not make good if it went now.
std::string copies_wait(const ClusterStatus& status) {
  const auto& nodes = status.nodes;
  const RepairStatus& repair = status.repair;
  const std::uint64_t all = status.shards_to_repair();
  const std::uint64_t satisfied = repair.shards_satisfied;
  if (const auto lost = repair.without_copy; lost > 0) return fmt::format("{} blobs have no healthy replica", lost);
  if (const auto left = repair.copies_left; left > 0) return fmt::format("{} blob replicas remain to be copied", left);
  if (std::string change = status.pending_ring_change(); !change.empty()) return change;
  if (all == 0 || satisfied < all) return fmt::format("repair is scanning {} of {} shards", all - satisfied, all);
  // Longer than it takes the others to see which disk of blobs it has.
  for (const NodeStatus& node : nodes)
    if (node.up && node.uptime_s < kSeen) return node.label + " has just started";
  const bool moving = std::ranges::any_of(
      nodes, [&](const NodeStatus& node) { return node.up && !node.ring.settled && !is_guest(node, nodes); });
  return moving ? "the ring is still rebalancing" : "";
}

/// The agents whose clients' experience is unknown. Empty if there are none.
std::string unreported(const ClusterStatus& status) {
  Strings hosts;
  for (const AgentStatus& agent : status.agents)
    if (agent.is_overdue() || !agent.reports_traffic)
      hosts.push_back(agent.name + (agent.is_overdue() ? " (report overdue)" : " (not reported)"));
  if (hosts.empty()) return "";
  return hosts.front() + (hosts.size() > 1 ? fmt::format(" and {} more", hosts.size() - 1) : "");
}

bool is_unavailable(const ClusterStatus& status) {
  const auto mostly_fails = [](const Outcomes& all) { return all.keeps_failing() && all.failed >= all.ok; };
  return status.has_problem(ProblemCode::kNoLeader) || status.has_problem(ProblemCode::kNoPushes) ||
         mostly_fails(status.traffic.pulls) || mostly_fails(status.traffic.pushes);
}

std::string service_text(const ClusterStatus& status, const std::string& unreported_hosts) {
  if (status.has_problem(ProblemCode::kNoLeader)) return "pushes and tag lookups fail in shards without a leader";
  if (status.has_problem(ProblemCode::kPullsFailing))
    return status.has_problem(ProblemCode::kPushesFailing) || status.has_problem(ProblemCode::kNoPushes)
               ? "pushes and pulls are failing"
               : "pulls are failing";
  constexpr std::pair<ProblemCode, const char*> kWorstFirst[] = {
      {ProblemCode::kNoPushes, "pushes are refused"},
      {ProblemCode::kPushesFailing, "pushes are failing"},
      {ProblemCode::kNoCopy, "some images cannot be pulled"},
      {ProblemCode::kHostFailing, "pulls are failing on a few hosts"},
      {ProblemCode::kAuditLog, "pulls work, but pushes are not audited or are refused"},
      {ProblemCode::kBackend, "pushes and pulls work unless they need a failing backend"},
      {ProblemCode::kPeersFailing, "pulls work, but agents get nothing from their peers"}};
  for (const auto& [code, text] : kWorstFirst)
    if (status.has_problem(code)) return text;
  return unreported_hosts.empty() ? "pushes and pulls work" : "no data on the requests to " + unreported_hosts;
}

}  // namespace

bool is_guest(const NodeStatus& node, const std::vector<NodeStatus>& nodes) {
  return node.up && node.ring.epoch == 0 &&
         std::ranges::any_of(nodes, [](const NodeStatus& other) { return other.ring.epoch > 0; });
}

std::set<std::string> missing_for_quorum(const ClusterStatus& status) {
  const auto& nodes = status.nodes;
  std::set<std::string> present;
  for (const NodeStatus& node : nodes)
    if (node.up && !is_guest(node, nodes)) present.insert(node.label);
  std::set<std::string> missing;
  for (const ShardStatus& shard : status.shards) {
    if (!shard.leader.empty()) continue;
    auto absent = shard.voters;
    const auto voting = std::erase_if(absent, [&](const std::string& label) { return present.contains(label); });
    if (voting <= absent.size()) missing.insert(absent.begin(), absent.end());
  }
  return missing;
}

ClusterHealth health_of(const ClusterStatus& status) {
  std::optional<std::uint64_t> least;
  for (const NodeStatus& node : status.nodes)
    if (node.up && !node.leaves) least = std::min(least.value_or(UINT64_MAX), node.failure_tolerance);
  ClusterHealth health;
  if (status.next && (status.next->restart || status.next->lag)) health.tolerance = least.value_or(0);
  for (const Problem& problem : status.problems)
    if (!health.since || problem.since < health.since) health.since = problem.since;
  const std::string unknown = unreported(status);
  std::string headline = unknown.empty() ? "Healthy" : "Unknown";
  health.state = unknown.empty() ? "ok" : "unknown";
  if (!status.problems.empty()) {
    health.state = is_unavailable(status) ? "unavailable" : "degraded";
    headline = is_unavailable(status) ? "Unavailable" : "Degraded";
    if (health.since) headline += " since " + to_rfc3339(*health.since);
  }
  const std::string margin = health.tolerance > 0      ? fmt::format("{} node", health.tolerance)
                             : status.problems.empty() ? "no node"
                                                       : "no further node";
  health.text = fmt::format("{}: {}; {} may fail", headline, service_text(status, unknown), margin);
  return health;
}

NextNode next_node(const ClusterStatus& status, std::size_t max_replica) {
  enum class Safe : std::uint8_t { kNothing, kRestart, kReplacement };
  const auto answer = [](Safe safe, std::string words, const std::string& waits_for) {
    if (!waits_for.empty()) words += ": " + waits_for;
    return NextNode{safe != Safe::kNothing, safe == Safe::kReplacement, std::move(words), waits_for};
  };
  const auto& nodes = status.nodes;
  const auto in_ring =
      std::ranges::count_if(nodes, [&](const NodeStatus& node) { return !node.leaves && !is_guest(node, nodes); });
  if (const Held held = held_by(status); !held.why.empty()) {
    NextNode next = answer(Safe::kNothing, "do not restart or replace another node yet", held.why);
    next.lag = held.lag;
    return next;
  }
  if (in_ring == 1)
    return answer(Safe::kRestart,
                  "the only node may be restarted, with downtime; its disk holds the only copy of the data", {});
  if (const std::string why = refusing(nodes); !why.empty())
    return answer(Safe::kNothing, "do not restart or replace another node yet", why);
  const std::string waits = in_ring == 2 ? " (writes pause while it is down)" : "";
  if (max_replica == 1)
    return answer(Safe::kRestart,
                  fmt::format("the next node may be restarted{}, but it holds the only replica of its blobs, which are "
                              "unavailable meanwhile (hashring.max_replica)",
                              waits),
                  {});
  if (const std::string why = copies_wait(status); !why.empty())
    return answer(Safe::kRestart, fmt::format("the next node may be restarted{}, but not replaced yet", waits), why);
  return answer(Safe::kReplacement, fmt::format("the next node may be restarted or replaced{}", waits), {});
}

namespace {

/// "3 nodes, 3 voters a shard"
std::string shape(std::size_t nodes) {
  if (nodes == 1) return "1 node";
  if (nodes <= 3) return fmt::format("{0} nodes, {0} voters per shard", nodes);
  return fmt::format("{} nodes, 3 voters per shard, {} for the ring", nodes, nodes >= 5 ? 5 : 3);
}

std::string copies(std::size_t nodes, std::size_t max_replica) {
  const std::size_t disks = std::min(nodes, max_replica);
  return disks == 1 ? "1 replica per blob" : fmt::format("{} replicas per blob", disks);
}

}  // namespace

std::string promise(std::size_t nodes, std::size_t max_replica) {
  const std::string begin = shape(nodes) + ": ";
  const std::string end = "; " + copies(nodes, max_replica);
  if (nodes == 1)
    return begin +
           "acknowledged writes survive a crash but not the loss of the disk; add two nodes for fault tolerance";
  if (max_replica == 1)
    return begin +
           (nodes == 2 ? "no write availability if either is down" : "tags can be written while any one node is down") +
           end + ", so a node's blobs cannot be pulled while it is down, and are lost if its disk fails";
  if (nodes == 2)
    return begin +
           "no write availability if either is down; acknowledged writes survive the loss of either disk; add a third "
           "node for high availability" +
           end;
  return begin + "any one node may be down or lose its disk without downtime or loss of acknowledged writes" +
         (nodes == 3 ? "" : "; with two down, shards replicated on both cannot be written") + end;
}

std::string promise(std::size_t nodes, std::size_t max_replica, const NextNode& next) {
  const std::string why = next.waits_for;
  if (nodes == 1 || why.empty()) return promise(nodes, max_replica);
  const std::string begin = shape(nodes) + ": ";
  const std::string end = "; " + copies(nodes, max_replica);
  if (next.lag && nodes > 2 && max_replica > 1)
    return fmt::format("{}any one node may be down as soon as all have caught up ({}){}", begin, why, end);
  if (!next.restart && (!next.lag || nodes > 2))
    return fmt::format("{}no other node may go down now ({}){}", begin, why, end);
  return begin + (nodes == 2 ? "no write availability if either is down" : "any one node may be down") +
         fmt::format(", but no disk may be lost yet ({})", why) + end;
}

}  // namespace kraken::health
