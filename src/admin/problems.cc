#include "src/admin/problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "src/admin/outlook.h"
#include "src/base/human.h"
#include "src/base/shell_quote.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;
using Problems = std::vector<Problem>;

constexpr std::size_t kShardsNamed = 10;
constexpr const char* kAllBlobs = "blobs";

json member(const json& of, const char* name) { return of.value(name, json::object()); }
json list(const json& of, const char* name) { return of.value(name, json::array()); }

auto same_as(const Problem& one) {
  return [&one](const Problem& other) { return one.code == other.code && one.subject == other.subject; };
}

void keep_earlier(std::optional<WallTime>& since, const std::optional<WallTime>& other) {
  if (other && (!since || *other < *since)) since = other;
}

void add_text(Problems& all, const char* code, const json& node, const char* key) {
  const std::string label = node.value("label", "");
  if (std::string text = node.value(key, ""); !text.empty()) all.push_back({code, label, label, std::move(text)});
}

/// Adds the amounts to a problem that is about a full disk.
void add_disk_space(Problem& problem, const json& node) {
  for (const json& disk : member(node, "disk")) {
    const std::string path = disk.value("path", "");
    if (!disk.value("full", false) || !problem.text.contains(path + " is full")) continue;
    const double free = disk.value("free_bytes", 0.0);
    const double reserve = disk.value("reserve_bytes", 0.0);
    problem.subject += ":" + path;
    problem.text += fmt::format(" ({} free, reserve {}", human_bytes(free), human_bytes(reserve));
    problem.text += free < reserve ? fmt::format("; {} short)", human_bytes(reserve - free)) : ")";
    problem.next = "df -h " + shell_quote(path);
    return;
  }
}

void add_shards(Problems& all, const json& without_leader) {
  if (without_leader.empty()) return;
  const std::string numbers = without_leader.size() > kShardsNamed
                                  ? fmt::format("{} in total", without_leader.size())
                                  : fmt::format("{}", fmt::join(without_leader.get<std::vector<int>>(), ", "));
  all.push_back({"no_leader", "", "shards",
                 fmt::format("shards without a leader ({}): their tags and blobs cannot be written now", numbers)});
}

void add_lost(Problems& all, const json& repair) {
  const auto lost = repair.value("without_copy", std::ptrdiff_t{0});
  if (lost <= std::ranges::count(all, "no_copy", &Problem::code)) return;  // each has a problem of its own
  const json digests = list(repair, "lost");
  const std::string example = digests.empty() ? "" : digests[0].get<std::string>();
  all.push_back({"no_copy", "", kAllBlobs,
                 fmt::format("{} no healthy replica{}; push the affected images again, or restore them from a backup",
                             lost == 1 ? "1 blob has" : fmt::format("{} blobs have", lost),
                             example.empty() ? "" : fmt::format(" ({}{})", example, lost == 1 ? "" : " and others"))});
}

/// By source and target: an element of the source's "closed_ports".
using Blockages = std::map<std::pair<std::string, std::string>, json>;

void add_blockages(Blockages& all, const json& node) {
  for (const json& closed : list(node, "closed_ports"))
    all[{node.value("label", ""), closed.value("node", "")}] = closed;
}

/// A blocked port that explains a cut link becomes part of that problem. `probing`: the nodes whose probes are known.
void add_network(Problems& all, const json& links, const Blockages& blockages, const std::set<std::string>& probing) {
  std::map<std::set<std::string>, std::size_t> cuts;  // positions in `all`
  for (const json& link : links) {
    const std::string one = link["between"][0];
    const std::string other = link["between"][1];
    const std::string way = link.value("way", "");
    cuts[{one, other}] = all.size();
    all.push_back(
        {"link_cut", "", one + "-" + other,
         fmt::format("{} and {} cannot reach each other; {}", one, other,
                     way.empty() ? "no other node can relay between them" : "requests are relayed through " + way)});
  }
  for (const auto& [ends, closed] : blockages) {
    const auto& [source, target] = ends;
    const bool is_one_way = probing.contains(target) && !blockages.contains({target, source});
    const Problem problem{
        "port_closed", "", target,
        fmt::format("{} cannot reach {}:{} ({}){}", source, target,
                    fmt::join(closed.value("ports", std::vector<int>()), ","), closed.value("error", ""),
                    is_one_way ? ", but the reverse direction works" : "")};
    if (const auto cut = cuts.find({source, target}); cut != cuts.end()) {
      all[cut->second].text += "; " + problem.text;
    } else if (const auto known = std::ranges::find_if(all, same_as(problem)); known != all.end()) {
      known->text += "; " + problem.text;
    } else {
      all.push_back(problem);
    }
  }
  for (Problem& problem : all)
    if (problem.code == "port_closed" || problem.code == "link_cut") problem.text += "; check the firewalls and routes";
}

/// A remote that is unreachable, or the value that it has rejected for the longest.
void add_remote(Problems& all, const json& remote, const std::string& label) {
  const std::string name = remote.value("name", "");
  if (const std::string why = remote.value("why", ""); !why.empty()) {
    all.push_back({"remote", label, name, fmt::format("replication to remote {} is delayed: {}", name, why)});
    return;
  }
  for (const json& late : list(remote, "oldest")) {
    const std::string error = late.value("error", "");
    if (error.empty()) continue;
    all.push_back(
        {"remote", label, name, fmt::format("remote {} is missing {}: {}", name, late.value("value", ""), error)});
    return;
  }
}

Problems derive(const json& node) {
  Problems all;
  const std::string label = node.value("label", "");
  add_text(all, "not_ready", node, "not_ready");
  add_text(all, "no_pushes", node, "takes_no_pushes");
  for (Problem& problem : all) add_disk_space(problem, node);
  for (const json& shard : list(node, "fenced"))
    all.push_back({"fenced", label, fmt::format("{}:shard {}", label, shard.value("shard", 0)),
                   fmt::format("shard {} is fenced: {}", shard.value("shard", 0), shard.value("why", ""))});
  for (const json& backend : list(node, "backends"))
    all.push_back(
        {"backend", label, backend.value("name", ""),
         fmt::format("write-back to backend {} is delayed: {}", backend.value("name", ""), backend.value("why", ""))});
  for (const json& why : list(node, "foreign_backends"))
    all.push_back({"backend", label, "backend ownership", why.get<std::string>()});
  for (const json& remote : list(node, "remotes")) add_remote(all, remote, label);
  for (const char* code : {"certificate", "users_file", "audit_log", "open_peers"}) add_text(all, code, node, code);
  for (const json& conflict : list(node, "conflicts"))
    all.push_back({"conflict", label, label, conflict.get<std::string>()});
  for (const json& peer : list(node, "peers")) {
    const std::string other = peer.value("label", "");
    if (const std::string why = peer.value("refused", ""); !why.empty() && !is_removed(node, other))
      all.push_back({"refused", label, other, fmt::format("{}: {}", other, why)});
  }
  add_shards(all, list(member(node, "groups"), "without_leader"));
  add_lost(all, member(node, "repair"));
  Blockages blockages;
  add_blockages(blockages, node);
  add_network(all, list(node, "links"), blockages, {});
  return all;
}

/// The nodes' own lists. A problem that several of them report appears once.
Problems merge_views(const json& nodes) {
  Problems all;
  for (const json& node : nodes) {
    if (!node.value("up", false) || node.value("leaves", false)) continue;
    Problems added;
    for (Problem& problem : problems_of_node(node)) {
      if (const auto known = std::ranges::find_if(all, same_as(problem)); known != all.end()) {
        keep_earlier(known->since, problem.since);
        if (known->node != problem.node) known->node.clear();
      } else {
        added.push_back(std::move(problem));
      }
    }
    std::ranges::move(added, std::back_inserter(all));
  }
  return all;
}

/// One node sees only a part of these, so they are derived again from all answers.
bool needs_all_views(const Problem& problem) {
  return problem.code == "down" || problem.code == "no_leader" || problem.code == "link_cut" ||
         problem.code == "port_closed" || (problem.code == "no_copy" && problem.subject == kAllBlobs);
}

void add_reachability(Problems& all, const json& nodes, const json& links) {
  Blockages blockages;
  std::set<std::string> probing;
  for (const json& node : nodes) {
    if (!node.contains("closed_ports") || node.value("leaves", false)) continue;
    probing.insert(node.value("label", ""));
    add_blockages(blockages, node);
  }
  for (const json& node : nodes) {
    const std::string label = node.value("label", "");
    const auto hides_it = [&](const auto& entry) {
      return entry.first.second == label && entry.second.value("admin", false);
    };
    if (node.value("up", false) || std::ranges::any_of(blockages, hides_it)) continue;
    std::erase_if(blockages, [&](const auto& entry) { return entry.first.second == label; });
    all.push_back({"down", label, label, "unreachable: " + node.value("error", "")});
  }
  add_network(all, links, blockages, probing);
}

/// A lost quorum replaces its symptoms, whose remedies would need a quorum.
void explain_quorum_loss(Problems& all, const json& nodes, const json& shards) {
  const std::set<std::string> missing = missing_for_quorum(nodes, shards);
  const auto cause = std::ranges::find(all, "no_leader", &Problem::code);
  if (missing.empty() || cause == all.end()) return;
  cause->subject = fmt::format("{}", fmt::join(missing, ", "));
  cause->text = fmt::format(
      "no quorum without {} (down, or on an empty disk); {}. Start the missing nodes, and nothing is lost. Only if "
      "their "
      "disks are permanently lost, stop the other nodes and preview a recovery",
      cause->subject, cause->text);
  std::string metadata_path;
  for (const json& node : nodes)
    if (!missing.contains(node.value("label", "")))
      metadata_path = member(member(node, "disk"), "metadata").value("path", metadata_path);
  cause->next =
      "kraken repair --offline recover --dry-run --config /etc/kraken/node.yaml --data " + shell_quote(metadata_path);
  std::erase_if(all, [&](const Problem& problem) {
    if (problem.code == "down" || problem.code == "refused")
      return missing.contains(problem.subject) || missing.contains(problem.node) || problem.node.empty();
    return (problem.code == "not_ready" || problem.code == "no_pushes") && problem.subject == problem.node;
  });
}

void add_backlog(Problem& problem, const json& backends) {
  for (const json& backend : backends)
    if (problem.subject == backend.value("name", "") && backend.value("waiting", 0) > 0)
      problem.text += fmt::format("; pending writes: {}, the oldest for {}; their blobs stay on the nodes",
                                  backend.value("waiting", 0), human_duration(backend.value("oldest_seconds", 0.0)));
}

}  // namespace

json problem_rows(const Problems& problems) {
  json rows = json::array();
  for (const Problem& problem : problems) {
    const ProblemKind& kind = problem_kind(problem.code);
    json row{{"code", problem.code}, {"severity", kind.severity}};
    if (!problem.node.empty()) row["node"] = problem.node;
    row["subject"] = problem.subject;
    row["text"] = problem.text;
    row["since"] = problem.since ? json(to_rfc3339(*problem.since)) : json();
    row["next"] = problem.next.empty() ? std::string(kind.next) : problem.next;
    rows.push_back(std::move(row));
  }
  return rows;
}

bool is_removed(const json& node, const std::string& label) {
  bool was_member = false;
  for (const json& entry : list(member(node, "ring"), "nodes")) {
    if (entry.value("label", "") != label) continue;
    if (entry.value("state", "") == "active") return false;
    was_member = true;
  }
  return was_member;
}

Problems problems_of_node(const json& node) {
  if (!node.contains("problems")) return derive(node);
  Problems all;
  for (const json& row : node["problems"]) {
    const json since = row.value("since", json());
    all.push_back({row.value("code", ""), row.value("node", ""), row.value("subject", ""), row.value("text", ""),
                   row.value("next", ""), since.is_string() ? from_rfc3339(since.get<std::string>()) : std::nullopt});
  }
  return all;
}

json problems_of(const json& status) {
  const json nodes = list(status, "nodes");
  const Problems views = merge_views(nodes);
  Problems all = views;
  std::erase_if(all, needs_all_views);
  add_reachability(all, nodes, list(status, "links"));
  add_shards(all, list(member(status, "summary"), "without_leader"));
  add_lost(all, member(status, "repair"));
  for (Problem& problem : all) {
    if (const auto seen = std::ranges::find_if(views, same_as(problem)); seen != views.end())
      keep_earlier(problem.since, seen->since);
    if (!problem.since) problem.since = from_rfc3339(status.value("at", ""));
    if (problem.code == "backend") add_backlog(problem, list(status, "backends"));
  }
  explain_quorum_loss(all, nodes, list(status, "shards"));
  Problems ordered;
  for (const char* severity : {"page", "ticket"})
    for (const Problem& problem : all)
      if (problem_kind(problem.code).severity == severity) ordered.push_back(problem);
  return problem_rows(ordered);
}

}  // namespace kraken::admin
