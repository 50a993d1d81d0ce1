#include "src/admin/cluster_status.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <vector>

#include "src/admin/outlook.h"
#include "src/admin/problems.h"
#include "src/admin/remotes_status.h"
#include "src/admin/status.h"
#include "src/admin/zone_risks.h"
#include "src/base/human.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

/// The shards as the nodes' answers have them. A leader is believed when it says so itself; else what its followers say
/// stands, since its node may be the one that did not answer.
json merge_shards(const json& nodes) {
  std::map<std::uint64_t, json> shards;
  for (const json& node : nodes) {
    if (!node.value("up", false)) continue;
    for (const json& row : node["shards"]) {
      const auto [it, is_new] = shards.try_emplace(row.value("shard", std::uint64_t{0}), json{});
      json& shard = it->second;
      if (is_new)
        shard = {{"shard", it->first}, {"leader", ""}, {"term", 0}, {"voters", row.value("voters", json::array())},
                 {"commit", 0},        {"lag", 0}};
      if (shard["voters"].empty()) shard["voters"] = row.value("voters", json::array());  // an empty node knows none
      const std::uint64_t term = row.value("term", std::uint64_t{0});
      const bool newer = term > shard["term"].get<std::uint64_t>();
      if (!row.value("leader", "").empty() &&
          (newer || shard["leader"].get<std::string>().empty() || row.value("is_leader", false))) {
        shard["leader"] = row["leader"];
      }
      // Only the leader knows who moves, and who really votes.
      if (row.value("is_leader", false)) {
        shard["voters"] = row["voters"];
        for (const char* what : {"learners", "move", "lacks"})
          if (row.contains(what)) shard[what] = row[what];
      }
      if (newer) shard["term"] = term;
      shard["commit"] = std::max(shard["commit"].get<std::uint64_t>(), row.value("commit", std::uint64_t{0}));
    }
  }
  for (const json& node : nodes) {  // now that the highest commit is known
    if (!node.value("up", false)) continue;
    for (const json& row : node["shards"]) {
      if (!row.value("local", false)) continue;
      json& shard = shards[row.value("shard", std::uint64_t{0})];
      const std::uint64_t commit = shard["commit"];
      const std::uint64_t applied = row.value("applied", std::uint64_t{0});
      shard["lag"] = std::max(shard["lag"].get<std::uint64_t>(), commit - std::min(commit, applied));
    }
  }
  json out = json::array();
  for (auto& [number, shard] : shards) out.push_back(std::move(shard));
  return out;
}

/// A node that is cut off, or behind, does not know what has been committed meanwhile; the others do.
void correct_lag(json& node, const json& shards) {
  std::uint64_t lag = node["groups"].value("lag_entries", std::uint64_t{0});
  for (const json& row : node["shards"]) {
    const std::uint64_t number = row.value("shard", std::uint64_t{0});
    if (!row.value("local", false) || number >= shards.size()) continue;
    const std::uint64_t commit = shards[number].value("commit", std::uint64_t{0});
    lag = std::max(lag, commit - std::min(commit, row.value("applied", std::uint64_t{0})));
  }
  node["groups"]["lag_entries"] = lag;
}

/// As each node sees them; the same link once.
json all_links(const json& nodes) {
  std::map<std::string, json> links;
  for (const json& node : nodes) {
    if (node.value("leaves", false)) continue;
    for (const json& link : node.value("links", json::array())) {
      json& known = links[link["between"].dump()];
      if (known.is_null() || known.value("way", "").empty()) known = link;
    }
  }
  json out = json::array();
  for (auto& [between, link] : links) out.push_back(std::move(link));
  return out;
}

json summary(const json& shards) {
  std::map<std::string, std::size_t> leaders;
  json without = json::array();
  for (const json& shard : shards) {
    if (shard["leader"].get<std::string>().empty()) {
      without.push_back(shard["shard"]);
    } else {
      ++leaders[shard["leader"].get<std::string>()];
    }
  }
  return {{"total", shards.size()}, {"leaders", leaders}, {"without_leader", std::move(without)}};
}

/// What the nodes have left to repair, summed.
json repair_summary(const json& nodes) {
  json out{{"epoch", 0},      {"shards_led", 0},  {"shards_satisfied", 0},   {"copies_left", 0},
           {"bytes_left", 0}, {"let_go_left", 0}, {"bytes_per_second", 0.0}, {"without_copy", 0}};
  std::set<std::string> waits_for;
  for (const json& node : nodes) {
    if (!node.value("up", false) || !node.contains("repair")) continue;
    const json& repair = node["repair"];
    out["epoch"] = std::max(out["epoch"].get<std::uint64_t>(), repair.value("epoch", std::uint64_t{0}));
    for (const char* key :
         {"shards_led", "shards_satisfied", "copies_left", "bytes_left", "let_go_left", "without_copy"}) {
      out[key] = out[key].get<std::uint64_t>() + repair.value(key, std::uint64_t{0});
    }
    for (const json& digest : repair.value("lost", json::array())) out["lost"].push_back(digest);
    out["bytes_per_second"] = out["bytes_per_second"].get<double>() + repair.value("bytes_per_second", 0.0);
    for (const json& label : repair.value("waits_for", json::array())) waits_for.insert(label.get<std::string>());
  }
  const double rate = out["bytes_per_second"];
  const double left = out["bytes_left"];
  if (rate > 0 && left > 0) out["eta_s"] = left / rate;
  out["waits_for"] = waits_for;
  return out;
}

/// By name, each once: an agent that turned to another node is still known to the one before for a while.
json all_agents(json& nodes) {
  std::map<std::pair<std::string, std::string>, json> agents;
  for (json& node : nodes) {
    for (json& agent : node.value("agents", json::array())) {
      agent["node"] = node["label"];
      json& known = agents[{agent.value("name", ""), agent.value("address", "")}];
      if (known.is_null() || agent.value("heard_s", 0.0) < known.value("heard_s", 0.0)) known = std::move(agent);
    }
    node.erase("agents");
  }
  json out = json::array();
  for (auto& [name, agent] : agents)
    if (out.size() < kAgentsListed) out.push_back(std::move(agent));
  return out;
}

/// Adds up the nodes' "tasks" or "backend_states". A backend is down if it fails on any node.
json all_backlogs(const json& nodes, const char* field) {
  json all = json::object();
  for (const json& node : nodes) {
    if (!node.contains(field) || node.value("leaves", false)) continue;
    for (const auto& entry : node[field].items()) {
      const json& one = entry.value();
      const json before = all.value(entry.key(), json::object());
      json& sum = all[entry.key()];
      if (!before.contains("why")) sum = one;
      sum["waiting"] = before.value("waiting", 0) + one.value("waiting", 0);
      sum["oldest_seconds"] = std::max(before.value("oldest_seconds", 0.0), one.value("oldest_seconds", 0.0));
    }
  }
  return all;
}

}  // namespace

json cluster_status(json nodes, std::size_t nodes_in_ring, std::size_t max_replica, WallTime now) {
  json shards = merge_shards(nodes);
  for (json& node : nodes) {
    if (node.value("up", false)) correct_lag(node, shards);
    node.erase("shards");
  }
  json agents = all_agents(nodes);
  const json repair = repair_summary(nodes);
  const json next = next_node(nodes, shards, repair, max_replica);
  json out{{"words", promise(nodes_in_ring, max_replica, next)},
           {"nodes", std::move(nodes)},
           {"summary", summary(shards)},
           {"links", json::array()},
           {"next", next},
           {"repair", repair},
           {"agents", std::move(agents)},
           {"shards", std::move(shards)}};
  out["links"] = all_links(out["nodes"]);
  out["remotes"] = all_remotes(out["nodes"]);
  out["tasks"] = all_backlogs(out["nodes"], "tasks");
  out["backends"] = json::array();
  for (json& backend : all_backlogs(out["nodes"], "backend_states")) out["backends"].push_back(std::move(backend));
  std::map<std::string, std::string> zones;
  std::vector<std::vector<std::string>> voters;
  for (const json& node : out["nodes"]) zones[node.value("label", "")] = node.value("zone", "");
  for (const json& shard : out["shards"]) voters.push_back(shard["voters"]);
  if (const auto risks = zone_risks(zones, voters, std::min(max_replica, nodes_in_ring)); !risks.empty())
    out["zone_risks"] = risks;
  out["at"] = to_rfc3339(now);
  out["problems"] = problems_of(out);
  out["health"] = health_of(out);
  return out;
}

}  // namespace kraken::admin
