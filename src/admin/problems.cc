#include "src/admin/problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

constexpr std::size_t kShardsNamed = 10;

json member(const json& of, const char* name) { return of.value(name, json::object()); }
json list(const json& of, const char* name) { return of.value(name, json::array()); }

void add_text(std::vector<Problem>& all, std::string_view code, const json& node, const char* key) {
  if (std::string text = node.value(key, ""); !text.empty())
    all.push_back({code, node.value("label", ""), std::move(text)});
}

void add_shards(std::vector<Problem>& all, const json& without_leader, std::string node) {
  if (without_leader.empty()) return;
  std::string numbers;
  for (std::size_t i = 0; i < std::min(without_leader.size(), kShardsNamed); ++i)
    numbers += (i == 0 ? "" : ", ") + without_leader[i].dump();
  if (without_leader.size() > kShardsNamed) numbers = fmt::format("{} in total", without_leader.size());
  all.push_back({"no_leader", std::move(node),
                 fmt::format("shards without a leader ({}): their tags and blobs cannot be written now", numbers)});
}

void add_lost(std::vector<Problem>& all, const json& repair, std::string node) {
  if (const auto lost = repair.value("without_copy", std::uint64_t{0}); lost > 0)
    all.push_back({"no_copy", std::move(node),
                   fmt::format("{} blobs have no healthy replica on a reachable node; start the nodes that are down, "
                               "or push the blobs again",
                               lost)});
}

void add_links(std::vector<Problem>& all, const json& links) {
  for (const json& link : links) {
    const std::string way = link.value("way", "");
    all.push_back(
        {"link_cut",
         {},
         fmt::format("{} and {} cannot reach each other; check the network between them; {}",
                     link["between"][0].get<std::string>(), link["between"][1].get<std::string>(),
                     way.empty() ? "no other node can relay between them" : "requests are relayed through " + way)});
  }
}

/// A remote that is away, or the value that it refuses for the longest.
void add_remote(std::vector<Problem>& all, const json& remote, const std::string& label) {
  const std::string name = remote.value("name", "");
  if (const std::string why = remote.value("why", ""); !why.empty()) {
    all.push_back({"remote", label, fmt::format("replication to remote {} is delayed: {}", name, why)});
    return;
  }
  for (const json& late : list(remote, "oldest")) {
    const std::string error = late.value("error", "");
    if (error.empty()) continue;
    all.push_back({"remote", label, fmt::format("remote {} is missing {}: {}", name, late.value("value", ""), error)});
    return;
  }
}

/// What no other node could say of it.
std::vector<Problem> own_problems(const json& node) {
  std::vector<Problem> all;
  const std::string label = node.value("label", "");
  if (!node.value("leaves", false)) add_text(all, "not_ready", node, "not_ready");
  add_text(all, "no_pushes", node, "takes_no_pushes");
  for (const json& shard : list(node, "fenced"))
    all.push_back(
        {"fenced", label, fmt::format("shard {} is fenced: {}", shard.value("shard", 0), shard.value("why", ""))});
  for (const json& backend : list(node, "backends"))
    all.push_back(
        {"backend", label,
         fmt::format("write-back to backend {} is delayed: {}", backend.value("name", ""), backend.value("why", ""))});
  for (const json& why : list(node, "content_problems")) all.push_back({"content", label, why.get<std::string>()});
  for (const json& why : list(node, "foreign_backends")) all.push_back({"backend", label, why.get<std::string>()});
  for (const json& remote : list(node, "remotes")) add_remote(all, remote, label);
  add_text(all, "certificate", node, "certificate");
  add_text(all, "users_file", node, "users_file");
  add_text(all, "audit_log", node, "audit_log");
  add_text(all, "open_peers", node, "open_peers");
  for (const json& conflict : list(node, "conflicts")) all.push_back({"conflict", label, conflict.get<std::string>()});
  for (const json& peer : list(node, "peers"))
    if (const std::string why = peer.value("refused", ""); !why.empty())
      all.push_back({"refused", label, fmt::format("{}: {}", peer.value("label", ""), why)});
  return all;
}

}  // namespace

std::vector<Problem> problems_of_node(const json& node) {
  std::vector<Problem> all = own_problems(node);
  const std::string label = node.value("label", "");
  add_shards(all, list(member(node, "groups"), "without_leader"), label);
  add_lost(all, member(node, "repair"), label);
  add_links(all, list(node, "links"));
  return all;
}

json problems_of(const json& status) {
  std::vector<Problem> all;
  for (const json& node : list(status, "nodes")) {
    if (node.value("up", false)) {
      std::ranges::move(own_problems(node), std::back_inserter(all));
    } else {
      all.push_back({"down", node.value("label", ""), "unreachable: " + node.value("error", "")});
    }
  }
  add_shards(all, list(member(status, "summary"), "without_leader"), {});
  add_lost(all, member(status, "repair"), {});
  add_links(all, list(status, "links"));
  json out = json::array();
  for (Problem& problem : all) {
    const auto* const kind = std::ranges::find(kProblemKinds, problem.code, &ProblemKind::code);
    out.push_back({{"code", problem.code}, {"severity", kind->severity}});
    if (!problem.node.empty()) out.back()["node"] = std::move(problem.node);
    out.back()["text"] = std::move(problem.text);
  }
  return out;
}

}  // namespace kraken::admin
