#include "src/admin/node_status.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "consensus/group/node.h"
#include "src/admin/monitor.h"
#include "src/admin/problems.h"
#include "src/admin/remotes_status.h"
#include "src/admin/status.h"
#include "src/base/build_info.h"
#include "src/base/file.h"
#include "src/base/human.h"
#include "src/base/metrics.h"
#include "src/base/vitals.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

constexpr Duration kCutFor = std::chrono::seconds(2);

std::uint64_t milliseconds(Duration duration) {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

json disk_status(const vitals::Disk& disk, const DiskWatch& watch) {
  json out{{"path", disk.path}};
  if (const auto used = watch.used_bytes(disk.store)) out["used_bytes"] = *used;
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
json cut_links(const json& node, const group::Node& groups, const std::vector<group::CutLink>& cuts) {
  json out = json::array();
  const MonotonicTime now = system_clock().monotonic();
  for (const group::CutLink& cut : cuts) {
    if (cut.seen - cut.since < kCutFor || is_removed(node, cut.one) || is_removed(node, cut.other)) continue;
    std::string way = groups.way(cut.one);
    if (way.empty()) way = groups.way(cut.other);
    out.push_back({{"between", {cut.one, cut.other}}, {"way", way}, {"for_s", in_seconds(now - cut.since)}});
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
  row["time_s"] = in_seconds(status.now);
  if (!status.digest.empty()) row["digest"] = {{"index", status.digest_index}, {"value", status.digest}};
  if (!status.fenced.empty()) row["fenced"] = status.fenced;
  if (status.leader_heard != Duration::max()) row["leader_heard_ms"] = milliseconds(status.leader_heard);
  return row;
}

/// Of all shards, as this node knows them.
json shard_sums(const std::vector<group::ShardStatus>& shards) {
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
    json row{{"name", agent.name}, {"address", agent.address}, {"heard_s", in_seconds(agent.heard)}};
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

json closed_port_rows(const StatusDeps& deps) {
  json rows = json::array();
  for (const auto& [label, closed] : deps.monitor->peers.closed_ports()) {
    std::set<std::string> roles;
    for (const auto& [role, port] : deps.roles)
      if (closed.ports.contains(port)) roles.insert(role);
    rows.push_back({{"node", label},
                    {"ports", closed.ports},
                    {"error", closed.error},
                    {"admin", roles.contains("admin")},
                    {"replication", roles.contains("origin") || roles.contains("raft")}});
  }
  return rows;
}

void add_backlogs(json& node, const StatusDeps& deps, const Condition& condition) {
  const auto row_of = [](const TaskBacklog& backlog) {
    return json{{"waiting", backlog.waiting}, {"oldest_seconds", in_seconds(backlog.oldest)}};
  };
  TaskBacklogs backlogs = deps.monitor->tasks.backlogs();
  for (const auto& [kind, backlog] : backlogs.by_kind) node["tasks"][kind] = row_of(backlog);
  for (const auto& [name, is_written] : deps.backends) {
    const auto failure = condition.backends.find(name);
    json row{{"name", name},
             {"written", is_written},
             {"up", is_written ? json(failure == condition.backends.end()) : json()}};
    if (failure != condition.backends.end()) row["why"] = failure->second;
    row.update(row_of(backlogs.by_backend[name]));
    node["backend_states"][name] = std::move(row);
  }
}

/// How many more nodes may fail before a shard loses its quorum, a blob its last replica, or a push its write quorum.
std::ptrdiff_t failure_tolerance(const json& node, const StatusDeps& deps,
                                 const std::vector<group::ShardStatus>& shards) {
  std::set<std::string> usable;
  if (node.value("ready", false)) usable.insert(deps.self);
  for (const json& peer : node["peers"])
    if (peer.value("up", false)) usable.insert(peer.value("label", ""));
  for (const json& closed : node["closed_ports"])
    if (closed.value("replication", false)) usable.erase(closed.value("node", ""));
  const auto is_usable = [&](const std::string& label) { return usable.contains(label); };
  std::vector<StatusMember> members = deps.members();
  std::erase_if(members, std::mem_fn(&StatusMember::leaves));
  const auto live = std::ranges::count_if(members, is_usable, &StatusMember::label);
  const auto replicas = std::min(static_cast<std::ptrdiff_t>(deps.max_replica), std::ssize(members));
  auto tolerance = std::min(replicas - 1 - (std::ssize(members) - live), live - (replicas / 2 + 1));
  for (const group::ShardStatus& shard : shards)
    tolerance =
        std::min(tolerance, std::ranges::count_if(shard.voters, is_usable) - (std::ssize(shard.voters) / 2 + 1));
  return std::max<std::ptrdiff_t>(tolerance, 0);
}

std::vector<Problem> current_problems(const json& node, const StatusDeps& deps, const Condition& condition) {
  if (is_removed(node, deps.self)) return {};
  std::vector<Problem> all = problems_of_node(node);
  std::ranges::copy(condition.problems, std::back_inserter(all));
  std::ranges::copy(deps.monitor->peers.problems(), std::back_inserter(all));
  if (const auto sync = deps.monitor->disks.slow_sync_seconds())
    all.push_back(
        {"slow_disk", deps.self, deps.self,
         fmt::format("the disk of {} is slow: a sync takes {}; this node now leads {} of {} shards", deps.metadata_path,
                     human_duration(*sync), node["groups"].value("led", 0), node["groups"].value("total", 0))});
  const auto ring = deps.groups->ring();
  for (const json& peer : node["peers"]) {
    const std::string label = peer.value("label", "");
    const bool is_member =
        std::ranges::any_of(ring->nodes, [&](const auto& one) { return one.active() && one.label == label; });
    if (!is_member || peer.value("up", false) || peer.contains("way") || peer.contains("refused")) continue;
    const Duration silence = peer.contains("heard_ms")
                                 ? Duration(std::chrono::milliseconds(peer["heard_ms"].get<std::int64_t>()))
                                 : system_clock().monotonic() - deps.started;
    if (silence >= kCutFor)
      all.push_back({"down", label, label, "unreachable from " + deps.self, "", system_clock().wall() - silence});
  }
  return all;
}

/// Totals since the start, from which `kraken top` and the console compute rates.
json traffic_counters() {
  const auto requests = [](const metrics::Labels& labels) { return metrics::sum_of("kr_http_requests_total", labels); };
  const auto tag_latency = metrics::distribution_of("kr_http_request_seconds", {{"server", "build_index"}});
  const auto syncs = log_syncs();
  return {{"registry_requests", requests({{"server", "proxy"}})},
          {"tag_requests", tag_latency.count},
          {"tracker_requests", requests({{"server", "tracker"}})},
          {"server_errors", requests({{"code", "5"}})},
          {"pushed_blobs", metrics::distribution_of("kr_blobs_push_seconds").count},
          {"received_bytes", metrics::sum_of("kr_blobs_received_bytes_total")},
          {"seeded_bytes", metrics::sum_of("kr_p2p_given_bytes_total")},
          {"commits", metrics::sum_of("kr_raft_proposals_total")},
          {"cpu_seconds", vitals::cpu_seconds()},
          {"syncs", syncs.count},
          {"sync_seconds", syncs.sum},
          {"tag_latency", tag_latency.buckets}};
}

/// What both /status and the metrics need. Updates the problem history.
json describe(const StatusDeps& deps, const Condition& condition, const std::vector<group::ShardStatus>& shards) {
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
           {"uptime_s", in_seconds(system_clock().monotonic() - deps.started)}};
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
  for (const auto& [name, expiry] : condition.expiries)
    out["certificates"].push_back({{"name", name}, {"not_after", to_rfc3339(expiry)}});
  json roles = json::object();
  for (const auto& [name, port] : deps.roles) roles[name] = port;
  out["roles"] = std::move(roles);

  const group::MembershipStatus membership = deps.groups->membership();
  out["ring"] = ring_status(membership);
  out["rollout"] = rollout_status(membership.rollout);
  if (json cuts = cut_links(out, *deps.groups, membership.cuts); !cuts.empty()) out["links"] = std::move(cuts);
  if (!deps.zone.empty()) out["zone"] = deps.zone;
  out["hashring"] = {{"max_replica", deps.max_replica}, {"hash", deps.hash}};

  out["groups"] = shard_sums(shards);
  for (const group::ShardStatus& status : shards)
    if (!status.fenced.empty()) out["fenced"].push_back({{"shard", status.shard.value()}, {"why", status.fenced}});
  out["peers"] = peer_rows(deps.groups->peers());
  for (const vitals::Disk& disk : condition.disks) out["disk"][disk.store] = disk_status(disk, deps.monitor->disks);
  out["resident_bytes"] = vitals::resident_bytes();
  if (deps.uploads) out["uploads"] = deps.uploads();
  if (deps.repair) out["repair"] = json::parse(deps.repair());
  out["closed_ports"] = closed_port_rows(deps);
  add_backlogs(out, deps, condition);
  out["failure_tolerance"] = failure_tolerance(out, deps, shards);
  std::vector<Problem> problems = current_problems(out, deps, condition);
  deps.monitor->history.update(problems);
  out["problems"] = problem_rows(problems);
  return out;
}

}  // namespace

json node_status(const StatusDeps& deps) {
  const std::vector<group::ShardStatus> shards = deps.groups->status();
  json out = describe(deps, deps.condition(), shards);
  out["counters"] = traffic_counters();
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
  json& rows = out["shards"] = json::array();
  for (const group::ShardStatus& shard : shards) rows.push_back(shard_row(shard));
  return out;
}

void measure(const StatusDeps& deps) {
  const Condition condition = deps.condition();
  const json node = describe(deps, condition, deps.groups->status());
  vitals::measure_ready(condition.not_ready.empty());
  for (const vitals::Disk& disk : condition.disks) {
    vitals::measure(disk);
    metrics::gauge("kraken_disk_used_bytes", "Bytes in the store's own files when they were last listed",
                   {{"store", disk.store}})
        .set(node["disk"][disk.store].value("used_bytes", 0.0));
  }
  metrics::gauge("kraken_failure_tolerance",
                 "How many more nodes may fail before pushes or pulls do, as this node sees it")
      .set(node["failure_tolerance"]);
  metrics::gauge("kraken_agents", "Agents that report to this node").set(static_cast<double>(deps.agents().size()));
  for (const auto& kind : node["tasks"].items())
    metrics::gauge("kraken_task_oldest_age_seconds",
                   "Seconds for which the oldest background task has been due, in the shards that this node leads",
                   {{"kind", kind.key()}})
        .set(kind.value()["oldest_seconds"]);
  for (const auto& [name, is_written] : deps.backends)
    if (is_written)
      metrics::gauge("kraken_backend_up", "0 while this node's writes to the backend fail, otherwise 1",
                     {{"backend", name}})
          .set(condition.backends.contains(name) ? 0 : 1);
  const json& groups = node["groups"];
  metrics::gauge("kraken_lag_entries",
                 "Committed Raft entries that this node has yet to apply, in the shard with the most")
      .set(groups["lag_entries"]);
  metrics::gauge("kraken_shards_without_leader", "Shards that cannot be written because this node knows of no leader")
      .set(static_cast<double>(groups["without_leader"].size()));
  metrics::gauge("kraken_ring_settled", "1 if all shards and blobs are placed according to the current ring")
      .set(node["ring"]["settled"] ? 1 : 0);
  const std::vector<Problem> problems = problems_of_node(node);
  for (const ProblemKind& kind : problem_kinds())
    metrics::gauge("kraken_problems", "Problems that this node sees; `kraken help CODE` explains each",
                   {{"code", std::string(kind.code)}, {"severity", std::string(kind.severity)}})
        .set(static_cast<double>(std::ranges::count(problems, kind.code, &Problem::code)));
}

}  // namespace kraken::admin
