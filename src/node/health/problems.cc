#include "src/node/health/problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "src/base/human.h"
#include "src/base/shell_quote.h"
#include "src/node/health/outlook.h"
#include "src/node/health/symptoms.h"

namespace kraken::health {
namespace {

constexpr std::size_t kShardsNamed = 10;
constexpr const char* kAllBlobs = "blobs";

auto same_as(const Problem& one) {
  return [&one](const Problem& other) { return one.code == other.code && one.subject == other.subject; };
}

auto of_kind(ProblemCode code) {
  return [code](const Problem& problem) { return problem.is(code); };
}

void keep_earlier(std::optional<WallTime>& since, const std::optional<WallTime>& other) {
  if (other && (!since || *other < *since)) since = other;
}

/// If `reason` is a full disk, the problem gets the amounts.
void add_text(Problems& all, ProblemCode code, const NodeStatus& node, const std::string& text,
              const std::string& reason = {}) {
  if (text.empty()) return;
  Problem& problem = all.emplace_back(Problem::of(code, node.label, node.label, text));
  for (const auto& [store, disk] : node.disk) {
    if (reason != disk_full_code(store) || !disk.free_bytes) continue;
    const auto free = static_cast<double>(*disk.free_bytes);
    const auto reserve = static_cast<double>(disk.reserve_bytes);
    problem.subject += ":" + disk.path;
    problem.text += fmt::format(" ({} free, reserve {}", human_bytes(free), human_bytes(reserve));
    problem.text += free < reserve ? fmt::format("; {} short)", human_bytes(reserve - free)) : ")";
    problem.next = "df -h " + shell_quote(disk.path);
  }
}

void add_shards(Problems& all, const std::vector<std::uint64_t>& without_leader) {
  if (without_leader.empty()) return;
  const std::string numbers = without_leader.size() > kShardsNamed ? fmt::format("{} in total", without_leader.size())
                                                                   : fmt::format("{}", fmt::join(without_leader, ", "));
  all.push_back(
      Problem::of(ProblemCode::kNoLeader, "", "shards",
                  fmt::format("shards without a leader ({}): their tags and blobs cannot be written now", numbers)));
}

void add_lost(Problems& all, const RepairStatus& repair) {
  const auto lost =
      std::max(static_cast<std::ptrdiff_t>(repair.without_copy), repair.lost ? std::ssize(*repair.lost) : 0);
  if (lost <= std::ranges::count_if(all, of_kind(ProblemCode::kNoCopy))) return;  // each has a problem of its own
  const std::string example = repair.lost && !repair.lost->empty() ? repair.lost->front() : "";
  all.push_back(
      Problem::of(ProblemCode::kNoCopy, "", kAllBlobs,
                  fmt::format("{} no healthy replica{}; push the affected images again, or restore them from a backup",
                              lost == 1 ? "1 blob has" : fmt::format("{} blobs have", lost),
                              example.empty() ? "" : fmt::format(" ({}{})", example, lost == 1 ? "" : " and others"))));
}

/// By source and target: an element of the source's "closed_ports".
using Blockages = std::map<std::pair<std::string, std::string>, ClosedPorts>;

void add_blockages(Blockages& all, const NodeStatus& node) {
  for (const ClosedPorts& closed : node.closed_ports) all[{node.label, closed.node}] = closed;
}

/// A blocked port that explains a cut link becomes part of that problem. `probing`: the nodes whose probes are known.
void add_network(Problems& all, const std::vector<CutLink>& links, const Blockages& blockages,
                 const std::set<std::string>& probing) {
  std::map<std::set<std::string>, std::size_t> cuts;  // positions in `all`
  for (const CutLink& link : links) {
    if (link.between.size() != 2) continue;
    const std::string& one = link.between[0];
    const std::string& other = link.between[1];
    const std::string& way = link.way;
    cuts[{one, other}] = all.size();
    all.push_back(Problem::of(
        ProblemCode::kLinkCut, "", one + "-" + other,
        fmt::format("{} and {} cannot reach each other; {}", one, other,
                    way.empty() ? "no other node can relay between them" : "requests are relayed through " + way)));
  }
  for (const auto& [ends, closed] : blockages) {
    const auto& [source, target] = ends;
    const bool is_one_way = probing.contains(target) && !blockages.contains({target, source});
    const auto problem =
        Problem::of(ProblemCode::kPortClosed, "", target,
                    fmt::format("{} cannot reach {}:{} ({}){}", source, target, fmt::join(closed.ports, ","),
                                closed.error, is_one_way ? ", but the reverse direction works" : ""));
    if (const auto cut = cuts.find({source, target}); cut != cuts.end()) {
      all[cut->second].text += "; " + problem.text;
    } else if (const auto known = std::ranges::find_if(all, same_as(problem)); known != all.end()) {
      known->text += "; " + problem.text;
    } else {
      all.push_back(problem);
    }
  }
  for (Problem& problem : all)
    if (problem.is(ProblemCode::kPortClosed) || problem.is(ProblemCode::kLinkCut))
      problem.text += "; check the firewalls and routes";
}

/// A remote that is unreachable, or the value that it has rejected for the longest.
void add_remote(Problems& all, const RemoteStatus& remote, const std::string& label) {
  const std::string& name = remote.name;
  if (const std::string& why = remote.why; !why.empty()) {
    all.push_back(Problem::of(ProblemCode::kRemote, label, name,
                              fmt::format("replication to remote {} is delayed: {}", name, why)));
    return;
  }
  for (const LateValue& late : remote.oldest) {
    const std::string& error = late.error;
    if (error.empty()) continue;
    all.push_back(Problem::of(ProblemCode::kRemote, label, name,
                              fmt::format("remote {} is missing {}: {}", name, late.value, error)));
    return;
  }
}

/// The nodes' own lists. A problem that several of them report appears once.
Problems merge_views(const std::vector<NodeStatus>& nodes) {
  Problems all;
  for (const NodeStatus& node : nodes) {
    if (!node.up || node.leaves) continue;
    Problems added;
    for (const Problem& problem : node.problems) {
      if (const auto known = std::ranges::find_if(all, same_as(problem)); known != all.end()) {
        keep_earlier(known->since, problem.since);
        if (known->node != problem.node) known->node.clear();
      } else {
        added.push_back(problem);
      }
    }
    std::ranges::move(added, std::back_inserter(all));
  }
  return all;
}

/// One node sees only a part of these, so they are derived again from all answers.
bool needs_all_views(const Problem& problem) {
  return problem.is(ProblemCode::kDown) || problem.is(ProblemCode::kNoLeader) || problem.is(ProblemCode::kLinkCut) ||
         problem.is(ProblemCode::kPortClosed) || (problem.is(ProblemCode::kNoCopy) && problem.subject == kAllBlobs);
}

void add_reachability(Problems& all, const std::vector<NodeStatus>& nodes, const std::vector<CutLink>& links) {
  Blockages blockages;
  std::set<std::string> probing;
  for (const NodeStatus& node : nodes) {
    if (!node.up || node.leaves) continue;
    probing.insert(node.label);
    add_blockages(blockages, node);
  }
  for (const NodeStatus& node : nodes) {
    const std::string& label = node.label;
    const auto hides_it = [&](const auto& entry) { return entry.first.second == label && entry.second.admin; };
    if (node.up || std::ranges::any_of(blockages, hides_it)) continue;
    std::erase_if(blockages, [&](const auto& entry) { return entry.first.second == label; });
    all.push_back(Problem::of(ProblemCode::kDown, label, label, "unreachable: " + node.error));
  }
  add_network(all, links, blockages, probing);
}

/// A lost quorum replaces its symptoms, whose remedies would need a quorum.
void explain_quorum_loss(Problems& all, const ClusterStatus& status) {
  const std::set<std::string> missing = missing_for_quorum(status);
  const auto cause = std::ranges::find_if(all, of_kind(ProblemCode::kNoLeader));
  if (missing.empty() || cause == all.end()) return;
  cause->subject = fmt::format("{}", fmt::join(missing, ", "));
  std::string metadata_path;
  std::vector<std::string> stopped;
  for (const NodeStatus& node : status.nodes) {
    if (!missing.contains(node.label) && node.disk.contains("metadata")) metadata_path = node.disk.at("metadata").path;
    if (missing.contains(node.label) && !node.up) stopped.push_back(node.label);
  }
  const std::string recovery =
      "kraken repair --offline recover --dry-run --config /etc/kraken/node.yaml --data " + shell_quote(metadata_path);
  cause->text = fmt::format(
      "no quorum without {} (down, or on an empty disk); {}. Start the missing nodes, and nothing is lost. Only if "
      "their disks are permanently lost, stop the other nodes and preview a recovery with `{}`",
      cause->subject, cause->text, recovery);
  cause->next = stopped.empty() ? recovery : fmt::format("kraken heal  # on {}", fmt::join(stopped, ", "));
  std::erase_if(all, [&](const Problem& problem) {
    if (problem.is(ProblemCode::kDown) || problem.is(ProblemCode::kRefused))
      return missing.contains(problem.subject) || missing.contains(problem.node) || problem.node.empty();
    if (problem.is(ProblemCode::kPullsFailing) || problem.is(ProblemCode::kPushesFailing) ||
        problem.is(ProblemCode::kWorkerFailing))
      return true;
    return (problem.is(ProblemCode::kNotReady) || problem.is(ProblemCode::kNoPushes)) &&
           problem.subject == problem.node;
  });
}

/// The members refuse a node on an empty disk. Its own problems only quote them.
void explain_empty_disk(Problems& all, const std::string& label) {
  const std::string remedy = "kraken repair replace " + label;
  const auto cause = std::ranges::find_if(all, [&](const Problem& one) {
    return one.is(ProblemCode::kRefused) && one.subject == label && one.text.ends_with(remedy);
  });
  if (cause == all.end()) return;
  cause->next = remedy;
  std::erase_if(all, [&](const Problem& one) {
    return one.node == label && (one.is(ProblemCode::kRefused) || one.is(ProblemCode::kNotReady)) &&
           one.text.contains(remedy);
  });
}

void add_backlog(Problem& problem, const std::vector<BackendStatus>& backends) {
  for (const BackendStatus& backend : backends)
    if (problem.subject == backend.name && backend.waiting > 0)
      problem.text += fmt::format("; pending writes: {}, the oldest for {}; their blobs stay on the nodes",
                                  backend.waiting, human_duration(backend.oldest_seconds));
}

}  // namespace

Problems ranked(Problems problems) {
  std::multimap<std::pair<bool, bool>, Problem> by_rank;
  for (Problem& problem : problems) {
    const ProblemKind& kind = find_problem_kind(problem.code);
    if (problem.severity.empty()) problem.severity = kind.severity;
    if (problem.next.empty()) problem.next = kind.next;
    const std::pair rank(problem.severity != ProblemKind::kPage, problem.is(ProblemCode::kWorkerFailing));
    by_rank.emplace(rank, std::move(problem));
  }
  problems.clear();
  for (auto& [rank, problem] : by_rank) problems.push_back(std::move(problem));
  return problems;
}

bool is_removed(const NodeStatus& node, const std::string& label) {
  bool was_member = false;
  for (const RingMember& entry : node.ring.nodes) {
    if (entry.label != label) continue;
    if (entry.is_active()) return false;
    was_member = true;
  }
  return was_member;
}

Problems problems_of_node(const NodeStatus& node) {
  Problems all;
  const std::string& label = node.label;
  add_text(all, ProblemCode::kNotReady, node, node.not_ready, node.not_ready_code);
  add_text(all, ProblemCode::kNoPushes, node, node.takes_no_pushes, node.takes_no_pushes_code);
  for (const FencedShard& shard : node.fenced)
    all.push_back(Problem::of(ProblemCode::kFenced, label, fmt::format("{}:shard {}", label, shard.shard),
                              fmt::format("shard {} is fenced: {}", shard.shard, shard.why)));
  for (const FailingBackend& backend : node.backends)
    all.push_back(Problem::of(ProblemCode::kBackend, label, backend.name,
                              fmt::format("write-back to backend {} is delayed: {}", backend.name, backend.why)));
  for (const RemoteStatus& remote : node.remotes) add_remote(all, remote, label);
  for (const PeerStatus& peer : node.peers) {
    const std::string& other = peer.label;
    if (const std::string& why = peer.refused; !why.empty() && !is_removed(node, other))
      all.push_back(Problem::of(ProblemCode::kRefused, label, other, fmt::format("{}: {}", other, why)));
  }
  add_shards(all, node.groups.without_leader);
  add_lost(all, node.repair);
  Blockages blockages;
  add_blockages(blockages, node);
  add_network(all, node.links, blockages, {});
  return all;
}

Problems problems_of(const ClusterStatus& status) {
  const Problems views = merge_views(status.nodes);
  Problems all = views;
  std::erase_if(all, needs_all_views);
  // A node outside the ring takes no pushes, however well the cluster works.
  for (const NodeStatus& node : status.nodes)
    if (node.leaves || is_guest(node, status.nodes))
      std::erase_if(all, [&](const Problem& one) { return one.is(ProblemCode::kNoPushes) && one.node == node.label; });
  for (const Problem& symptom : symptoms_of(status.traffic)) {
    std::erase_if(all, same_as(symptom));  // one node's share of it
    all.push_back(symptom);
  }
  add_reachability(all, status.nodes, status.links);
  add_shards(all, status.summary.without_leader);
  add_lost(all, status.repair);
  for (Problem& problem : all) {
    if (const auto seen = std::ranges::find_if(views, same_as(problem)); seen != views.end())
      keep_earlier(problem.since, seen->since);
    if (!problem.since) problem.since = status.at;
    if (problem.is(ProblemCode::kBackend)) add_backlog(problem, status.backends);
  }
  explain_quorum_loss(all, status);
  for (const NodeStatus& node : status.nodes)
    if (is_guest(node, status.nodes)) explain_empty_disk(all, node.label);
  return ranked(std::move(all));
}

}  // namespace kraken::health
