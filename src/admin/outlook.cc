#include "src/admin/outlook.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

constexpr double kSeen = 10;

void add(std::string& list, const std::string& one, const char* between = ", ") {
  list += (list.empty() ? "" : between) + one;
}

/// In a hashstate, but not in the ring that the others have: it waits to be taken in, and what it waits for may be
/// their restart.
bool is_guest(const json& node, const json& nodes) {
  const auto epoch = [](const json& one) { return one.value("ring", json::object()).value("epoch", 0U); };
  return node.value("up", false) && epoch(node) == 0 &&
         std::ranges::any_of(nodes, [&](const json& other) { return epoch(other) > 0; });
}

struct Held {
  std::string why;  // empty: by nothing
  bool lag = true;  // only by those that have not caught up: it passes by itself
};

/// What keeps every other node where it is: a shard that would be without a quorum.
Held held_by(const json& nodes, const json& shards) {
  if (const auto missing = missing_for_quorum(nodes, shards); !missing.empty())
    return {.why = fmt::format("no quorum without {}", fmt::join(missing, ", ")), .lag = false};
  std::size_t without_leader = 0;
  std::map<std::string, std::size_t> lacking;
  for (const json& shard : shards) {
    if (shard.value("leader", "").empty()) ++without_leader;
    for (const json& label : shard.value("lacks", json::array())) ++lacking[label.get<std::string>()];
  }
  std::string lag;
  std::string why;
  for (const json& node : nodes) {
    const std::string label = node.value("label", "");
    const bool was_lacking = lacking.erase(label) > 0;
    const json ring = node.value("ring", json::object());
    if (node.value("leaves", false)) continue;
    if (is_guest(node, nodes)) {
      if (was_lacking)
        add(why, fmt::format("{} has an empty disk and is waiting for `kraken repair replace {}`", label, label));
    } else if (!node.value("up", false)) {
      add(why, label + " is unreachable");
    } else if (ring.value("filling", false)) {
      add(why, fmt::format("{} started with an empty disk and has restored {} of its {} shards", label,
                           ring.value("here", 0), ring.value("belong", 0)));
    } else if (!node.value("ready", false)) {
      add(why, fmt::format("{} is not ready ({})", label, node.value("not_ready", "")));
    } else if (was_lacking) {
      add(lag, label + " has not caught up");
    }
  }
  std::set<std::string> blocked;
  for (const json& node : nodes)
    for (const json& closed : node.value("closed_ports", json::array()))
      if (closed.value("replication", false) && !node.value("leaves", false)) blocked.insert(closed.value("node", ""));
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
std::string refusing(const json& nodes) {
  std::string labels;
  for (const json& node : nodes)
    if (node.contains("takes_no_pushes") && !node.value("leaves", false) && !is_guest(node, nodes))
      add(labels, node.value("label", ""));
  return labels.empty() ? "" : "pushes are rejected by " + labels;
}

/// What a second disk could not make good if it went now.
std::string copies_wait(const json& nodes, const json& repair) {
  const std::uint64_t led = repair.value("shards_led", std::uint64_t{0});
  const std::uint64_t satisfied = repair.value("shards_satisfied", std::uint64_t{0});
  if (const auto lost = repair.value("without_copy", std::uint64_t{0}); lost > 0)
    return fmt::format("{} blobs have no healthy replica", lost);
  if (const auto left = repair.value("copies_left", std::uint64_t{0}); left > 0)
    return fmt::format("{} blob replicas remain to be copied", left);
  if (led == 0 || satisfied < led) return fmt::format("repair is scanning {} of {} shards", led - satisfied, led);
  // Longer than it takes the others to see which disk of blobs it has.
  for (const json& node : nodes)
    if (node.value("uptime_s", kSeen) < kSeen) return node.value("label", "") + " has just started";
  const bool moving = std::ranges::any_of(nodes, [&](const json& node) {
    return node.contains("ring") && !node["ring"].value("settled", true) && !is_guest(node, nodes);
  });
  return moving ? "the ring is still rebalancing" : "";
}

}  // namespace

std::set<std::string> missing_for_quorum(const json& nodes, const json& shards) {
  std::set<std::string> present;
  for (const json& node : nodes)
    if (node.value("up", false) && !is_guest(node, nodes)) present.insert(node.value("label", ""));
  std::set<std::string> missing;
  for (const json& shard : shards) {
    if (!shard.value("leader", "").empty()) continue;
    auto absent = shard.value("voters", std::vector<std::string>());
    const auto voting = std::erase_if(absent, [&](const std::string& label) { return present.contains(label); });
    if (voting <= absent.size()) missing.insert(absent.begin(), absent.end());
  }
  return missing;
}

json health_of(const json& status) {
  const json next = status.value("next", json::object());
  std::optional<int> least;
  for (const json& node : status["nodes"])
    if (node.contains("failure_tolerance") && !node.value("leaves", false))
      least = std::min(least.value_or(node.value("failure_tolerance", 0)), node.value("failure_tolerance", 0));
  const int tolerance = next.value("restart", false) || next.value("lag", false) ? least.value_or(0) : 0;
  std::set<std::string> codes;
  json since;
  for (const json& problem : status["problems"]) {
    codes.insert(problem.value("code", ""));
    if (since.is_null() || problem["since"].get<std::string>() < since.get<std::string>()) since = problem["since"];
  }
  const bool is_unavailable = codes.contains("no_leader") || codes.contains("no_pushes");
  const char* const service = codes.contains("no_leader")   ? "pushes and tag lookups fail in shards without a leader"
                              : codes.contains("no_pushes") ? "pushes are refused"
                              : codes.contains("no_copy")   ? "some images cannot be pulled"
                              : codes.contains("audit_log") ? "pulls work, but pushes are not audited or are refused"
                              : codes.contains("backend")   ? "pushes and pulls work unless they need a failing backend"
                                                            : "pushes and pulls work";
  const std::string headline =
      codes.empty() ? "Healthy"
                    : fmt::format("{} since {}", is_unavailable ? "Unavailable" : "Degraded", since.get<std::string>());
  const std::string margin = tolerance > 0   ? fmt::format("{} node", tolerance)
                             : codes.empty() ? "no node"
                                             : "no further node";
  return {{"state", codes.empty()    ? "ok"
                    : is_unavailable ? "unavailable"
                                     : "degraded"},
          {"tolerance", tolerance},
          {"since", since},
          {"text", fmt::format("{}: {}; {} may fail", headline, service, margin)}};
}

json next_node(const json& nodes, const json& shards, const json& repair, std::size_t max_replica) {
  const auto answer = [](bool restart, bool replace, std::string words, const std::string& waits_for) {
    if (!waits_for.empty()) words += ": " + waits_for;
    return json{{"restart", restart}, {"replace", replace}, {"words", std::move(words)}, {"waits_for", waits_for}};
  };
  const auto in_ring = std::ranges::count_if(
      nodes, [&](const json& node) { return !node.value("leaves", false) && !is_guest(node, nodes); });
  if (const Held held = held_by(nodes, shards); !held.why.empty()) {
    json next = answer(false, false, "do not restart or replace another node yet", held.why);
    if (held.lag) next["lag"] = true;
    return next;
  }
  if (in_ring == 1)
    return answer(true, false,
                  "the only node may be restarted, with downtime; its disk holds the only copy of the data", {});
  if (const std::string why = refusing(nodes); !why.empty())
    return answer(false, false, "do not restart or replace another node yet", why);
  const std::string waits = in_ring == 2 ? " (writes pause while it is down)" : "";
  if (max_replica == 1)
    return answer(true, false,
                  fmt::format("the next node may be restarted{}, but it holds the only replica of its blobs, which are "
                              "unavailable meanwhile (hashring.max_replica)",
                              waits),
                  {});
  if (const std::string why = copies_wait(nodes, repair); !why.empty())
    return answer(true, false, fmt::format("the next node may be restarted{}, but not replaced yet", waits), why);
  return answer(true, true, fmt::format("the next node may be restarted or replaced{}", waits), {});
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

std::string promise(std::size_t nodes, std::size_t max_replica, const json& next) {
  const std::string why = next.value("waits_for", "");
  if (nodes == 1 || why.empty()) return promise(nodes, max_replica);
  const std::string begin = shape(nodes) + ": ";
  const std::string end = "; " + copies(nodes, max_replica);
  if (next.value("lag", false) && nodes > 2 && max_replica > 1)
    return fmt::format("{}any one node may be down as soon as all have caught up ({}){}", begin, why, end);
  if (!next.value("restart", false) && (!next.value("lag", false) || nodes > 2))
    return fmt::format("{}no other node may go down now ({}){}", begin, why, end);
  return begin + (nodes == 2 ? "no write availability if either is down" : "any one node may be down") +
         fmt::format(", but no disk may be lost yet ({})", why) + end;
}

}  // namespace kraken::admin
