#include "src/admin/node_status.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "consensus/group/node.h"
#include "src/admin/problems.h"
#include "src/admin/remotes_status.h"
#include "src/admin/status.h"
#include "src/base/build_info.h"
#include "src/base/file.h"
#include "src/base/metrics.h"
#include "src/base/vitals.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

constexpr Duration kCutFor = std::chrono::seconds(2);

double seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

std::uint64_t milliseconds(Duration duration) {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

json disk_status(const vitals::Disk& disk) {
  json out{{"path", disk.path}};
  const auto space = file::disk_space(disk.path);
  if (space) {
    out["total_bytes"] = space->total_bytes;
    out["free_bytes"] = space->available_bytes;
  } else {
    out["error"] = space.error().detail;
  }
  out["reserve_bytes"] = disk.reserve_bytes;
  out["full"] = disk.full;
  return out;
}

std::string_view state_name(group::NodeState state) {
  return state == group::NodeState::kActive ? "active" : state == group::NodeState::kLeaving ? "leaving" : "dead";
}

json ring_status(const group::MembershipStatus& ring) {
  json nodes = json::array();
  for (const group::RingNode& node : ring.nodes)
    nodes.push_back({{"label", node.label},
                     {"host", node.host},
                     {"port", node.port},
                     {"weight", node.weight},
                     {"state", state_name(node.state)},
                     {"member", node.member},
                     {"incarnation", node.incarnation.hex()}});
  json out{{"cluster", ring.cluster},     {"epoch", ring.epoch},      {"settled", ring.settled},
           {"satisfied", ring.satisfied}, {"shards", ring.shards},    {"standing", ring.standing},
           {"replicas", ring.replicas},   {"belong", ring.belong},    {"here", ring.here},
           {"filling", ring.filling},     {"nodes", std::move(nodes)}};
  if (!ring.waits_for.empty()) out["waits_for"] = ring.waits_for;
  return out;
}

/// Those that were cut a moment ago may be of a node that starts or ends: not all see that at once.
json cut_links(const group::Node& groups, const std::vector<group::CutLink>& cuts) {
  json out = json::array();
  const MonotonicTime now = system_clock().monotonic();
  for (const group::CutLink& cut : cuts) {
    if (cut.seen - cut.since < kCutFor) continue;
    std::string way = groups.way(cut.one);
    if (way.empty()) way = groups.way(cut.other);
    out.push_back({{"between", {cut.one, cut.other}}, {"way", way}, {"for_s", seconds(now - cut.since)}});
  }
  return out;
}

json shard_row(const group::ShardStatus& status) {
  json row{
      {"shard", status.shard.value()}, {"leader", status.leader}, {"voters", status.voters}, {"local", status.local}};
  if (!status.local) return row;
  row["is_leader"] = status.is_leader;
  if (!status.learners.empty()) row["learners"] = status.learners;
  if (!status.move.phase.empty())
    row["move"] = {{"phase", status.move.phase},
                   {"to", status.move.to},
                   {"from", status.move.from},
                   {"behind", status.move.behind},
                   {"percent", status.move.percent}};
  if (status.is_leader) row["lacks"] = status.lacks;
  row["serving"] = status.serving;
  row["term"] = status.term;
  row["first"] = status.first;
  row["last"] = status.last;
  row["commit"] = status.commit;
  row["applied"] = status.applied;
  row["log_bytes"] = status.log_bytes;
  row["time_s"] = seconds(status.now);
  if (!status.digest.empty()) row["digest"] = {{"index", status.digest_index}, {"value", status.digest}};
  if (!status.fenced.empty()) row["fenced"] = status.fenced;
  if (status.leader_heard != Duration::max()) row["leader_heard_ms"] = milliseconds(status.leader_heard);
  return row;
}

/// Of all shards, as this node knows them; in `rows` one by one.
json shard_sums(const std::vector<group::ShardStatus>& shards, json& rows) {
  std::size_t local = 0;
  std::size_t led = 0;
  std::uint64_t lag = 0;
  std::uint64_t log_bytes = 0;
  json without_leader = json::array();
  for (const group::ShardStatus& status : shards) {
    local += status.local ? 1 : 0;
    led += status.is_leader ? 1 : 0;
    if (status.local) lag = std::max(lag, status.commit - std::min(status.commit, status.applied));
    log_bytes += status.log_bytes;
    if (status.leader.empty()) without_leader.push_back(status.shard.value());
    rows.push_back(shard_row(status));
  }
  return {{"total", shards.size()}, {"local", local},         {"led", led},
          {"lag_entries", lag},     {"log_bytes", log_bytes}, {"without_leader", std::move(without_leader)}};
}

json peer_rows(const std::vector<group::PeerStatus>& peers) {
  json rows = json::array();
  for (const group::PeerStatus& peer : peers) {
    json row{{"label", peer.label}, {"up", peer.up}};
    if (peer.heard != Duration::max()) row["heard_ms"] = milliseconds(peer.heard);
    if (!peer.refused.empty()) row["refused"] = peer.refused;
    if (!peer.way.empty()) row["way"] = peer.way;
    rows.push_back(std::move(row));
  }
  return rows;
}

json agent_rows(const std::vector<AgentSeen>& agents) {
  json rows = json::array();
  for (const AgentSeen& agent : agents) {
    if (rows.size() == kAgentsListed) break;
    json row{{"name", agent.name}, {"address", agent.address}, {"heard_s", seconds(agent.heard)}};
    if (!agent.problem.empty()) row["problem"] = agent.problem;
    rows.push_back(std::move(row));
  }
  return rows;
}

}  // namespace

json rollout_status(const group::Rollout& rollout) {
  return {{"version", rollout.version}, {"next", rollout.next}, {"waits_for", rollout.waits_for}};
}

namespace {

json describe(const StatusDeps& deps, const Condition& condition) {
  const std::vector<StatusMember> members = deps.members();
  const auto own = std::ranges::find(members, deps.self, &StatusMember::label);
  json out{{"label", deps.self},
           {"host", own == members.end() ? "" : own->host},
           {"weight", own == members.end() ? 0 : own->weight},
           {"up", true},
           {"version", build_version()},
           {"commit", build_commit()},
           {"incarnation", deps.incarnation},
           {"blob_store", deps.blob_store},
           {"uptime_s", seconds(system_clock().monotonic() - deps.started)}};
  out["ready"] = condition.not_ready.empty();
  if (!condition.not_ready.empty()) out["not_ready"] = condition.not_ready;
  if (!condition.takes_no_pushes.empty()) out["takes_no_pushes"] = condition.takes_no_pushes;
  for (const auto& [backend, why] : condition.backends) out["backends"].push_back({{"name", backend}, {"why", why}});
  if (!condition.remotes.empty()) out["remotes"] = remote_rows(condition.remotes);
  if (!condition.conflicts.empty()) out["conflicts"] = condition.conflicts;
  if (!condition.certificate.empty()) out["certificate"] = condition.certificate;
  if (!condition.users_file.empty()) out["users_file"] = condition.users_file;
  if (!condition.audit_log.empty()) out["audit_log"] = condition.audit_log;
  if (!condition.open_peers.empty()) out["open_peers"] = condition.open_peers;
  if (!condition.foreign_backends.empty()) out["foreign_backends"] = condition.foreign_backends;
  if (!condition.content_problems.empty()) out["content_problems"] = condition.content_problems;
  json roles = json::object();
  for (const auto& [name, port] : deps.roles) roles[name] = port;
  out["roles"] = std::move(roles);

  const group::MembershipStatus membership = deps.groups->membership();
  out["ring"] = ring_status(membership);
  out["rollout"] = rollout_status(membership.rollout);
  if (json cuts = cut_links(*deps.groups, membership.cuts); !cuts.empty()) out["links"] = std::move(cuts);
  out["hashring"] = {{"max_replica", deps.max_replica}, {"hash", deps.hash}};

  const std::vector<group::ShardStatus> shards = deps.groups->status();
  json rows = json::array();
  out["groups"] = shard_sums(shards, rows);
  for (const group::ShardStatus& status : shards)
    if (!status.fenced.empty()) out["fenced"].push_back({{"shard", status.shard.value()}, {"why", status.fenced}});
  out["peers"] = peer_rows(deps.groups->peers());
  for (const vitals::Disk& disk : condition.disks) out["disk"][disk.store] = disk_status(disk);
  out["resident_bytes"] = vitals::resident_bytes();
  if (deps.uploads) out["uploads"] = deps.uploads();
  if (deps.repair) out["repair"] = json::parse(deps.repair());
  if (deps.swarm) {
    const SwarmSeen seen = deps.swarm();
    out["agents_seen"] = seen.agents;
    out["torrents_seen"] = seen.torrents;
  }
  if (deps.agents) {
    const std::vector<AgentSeen> agents = deps.agents();
    out["agents_known"] = agents.size();
    out["agents"] = agent_rows(agents);
  }
  out["shards"] = std::move(rows);
  return out;
}

}  // namespace

json node_status(const StatusDeps& deps) { return describe(deps, deps.condition()); }

void measure(const StatusDeps& deps) {
  const Condition condition = deps.condition();
  const json node = describe(deps, condition);
  vitals::measure_ready(condition.not_ready.empty());
  for (const vitals::Disk& disk : condition.disks) vitals::measure(disk);
  const json& groups = node["groups"];
  metrics::gauge("kraken_lag_entries",
                 "Committed Raft entries that this node has yet to apply, in the shard with the most")
      .set(groups["lag_entries"]);
  metrics::gauge("kraken_shards_without_leader", "Shards that cannot be written because this node knows of no leader")
      .set(static_cast<double>(groups["without_leader"].size()));
  metrics::gauge("kraken_ring_settled", "1 if all shards and blobs are placed according to the current ring")
      .set(node["ring"]["settled"] ? 1 : 0);
  const std::vector<Problem> problems = problems_of_node(node);
  for (const ProblemKind& kind : kProblemKinds)
    metrics::gauge("kraken_problems", "Problems that `kraken status` reports for this node",
                   {{"code", std::string(kind.code)}, {"severity", std::string(kind.severity)}})
        .set(static_cast<double>(std::ranges::count(problems, kind.code, &Problem::code)));
}

}  // namespace kraken::admin
