#include "src/node/health/node_status.h"

#include <algorithm>

#include "consensus/group/node.h"
#include "http/client_outcomes.h"
#include "src/base/build_info.h"
#include "src/base/file.h"
#include "src/base/human.h"
#include "src/base/metrics.h"
#include "src/base/vitals.h"
#include "src/net/certificates.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/health/monitor.h"
#include "src/node/health/problems.h"
#include "src/node/health/raised.h"
#include "src/node/health/repair_status.h"
#include "src/node/health/status.h"
#include "src/node/replication/replication.h"
#include "src/node/teams/pull_secrets.h"
#include "src/node/tracker/inventory.h"
#include "src/node/tracker/peer_index.h"
#include "src/node/upkeep/write_back.h"
#include "storage/backend/backends.h"
#include "storage/blob/store.h"

namespace kraken::health {
namespace {

constexpr Duration kCutFor = std::chrono::seconds(2);

/// None for "never".
std::optional<std::uint64_t> milliseconds(Duration duration) {
  if (duration == Duration::max()) return std::nullopt;
  return std::max(duration, Duration::zero()) / std::chrono::milliseconds(1);
}

DiskStatus disk_status(const vitals::Disk& disk, const DiskWatch& watch) {
  DiskStatus out{.path = disk.path,
                 .used_bytes = watch.used_bytes(disk.store),
                 .reserve_bytes = disk.reserve_bytes,
                 .full = disk.full};
  if (const auto space = file::disk_space(disk.path)) {
    out.total_bytes = space->total_bytes;
    out.free_bytes = space->available_bytes;
  } else {
    out.error = space.error().detail;
  }
  return out;
}

std::string state_name(group::NodeState state) {
  return state == group::NodeState::kActive ? "active" : state == group::NodeState::kLeaving ? "leaving" : "dead";
}

RingStatus ring_status(const group::MembershipStatus& ring, const StatusDeps& deps) {
  RingStatus out{ring.cluster,  ring.standing, ring.waits_for, ring.epoch, ring.satisfied, ring.shards,
                 ring.replicas, ring.settled,  ring.belong,    ring.here,  ring.filling,   ring.claimed};
  for (const group::RingNode& node : ring.nodes)
    out.nodes.push_back(
        {node.label, node.host, node.incarnation.hex(), state_name(node.state), node.port, node.weight, node.member});
  if (ring.standing != "member") return out;
  auto weights = deps.weights();
  for (const group::RingNode& node : ring.nodes) {
    if (!node.active()) continue;
    const auto wanted = weights.extract(node.label);
    if (!wanted || wanted.mapped() != node.weight) out.changes.insert(node.label);
  }
  for (const auto& [label, weight] : weights) out.changes.insert(label);
  return out;
}

/// Those that were cut a moment ago may be of a node that starts or ends: not all see that at once.
std::vector<CutLink> cut_links(const NodeStatus& node, const group::Node& groups,
                               const std::vector<group::CutLink>& cuts) {
  std::vector<CutLink> out;
  const MonotonicTime now = system_clock().monotonic();
  for (const group::CutLink& cut : cuts) {
    if (cut.seen - cut.since < kCutFor || is_removed(node, cut.one) || is_removed(node, cut.other)) continue;
    std::string way = groups.way(cut.one);
    if (way.empty()) way = groups.way(cut.other);
    out.push_back({{cut.one, cut.other}, way, in_seconds(now - cut.since)});
  }
  return out;
}

ShardView shard_view(const group::ShardStatus& status) {
  const ShardStatus shard{status.shard.value(), status.term,   status.commit,  0,
                          status.leader,        status.voters, status.learners};
  ShardView view{shard,       status.local,   status.is_leader, status.serving,         status.first,
                 status.last, status.applied, status.log_bytes, in_seconds(status.now), status.fenced};
  if (const group::ShardMove& move = status.move; !move.phase.empty())
    view.move = {move.phase, move.to, move.from, move.behind, move.percent};
  if (status.is_leader) view.lacks = status.lacks;
  if (!status.digest.empty()) view.digest = {status.digest_index, status.digest};
  view.leader_heard_ms = milliseconds(status.leader_heard);
  return view;
}

bool is_reachable(const NodeStatus& node, const std::string& label) {
  return label == node.label || std::ranges::any_of(node.peers, [&](const PeerStatus& peer) {
           return peer.label == label && (peer.up || !peer.way.empty());
         });
}

bool reaches_majority(const NodeStatus& node, const std::vector<std::string>& voters) {
  return 2 * std::ranges::count_if(voters, std::bind_front(is_reachable, std::cref(node))) > std::ssize(voters);
}

/// A node without a replica learns of a leader only by sending a request, and remembers it after the quorum is lost.
/// It therefore goes by the voters that it can reach.
bool lacks_leader(const NodeStatus& node, const group::ShardStatus& shard) {
  if (shard.local || is_removed(node, node.label)) return shard.leader.empty();
  return !is_reachable(node, shard.leader) && !reaches_majority(node, shard.voters);
}

void add_shard_views(NodeStatus& node, std::vector<group::ShardStatus> shards) {
  ShardSums& sums = node.groups = {.total = shards.size()};
  for (group::ShardStatus& status : shards) {
    if (lacks_leader(node, status)) {
      status.leader.clear();
      sums.without_leader.push_back(status.shard.value());
    }
    node.shards.push_back(shard_view(status));
    sums.local += status.local ? 1 : 0;
    sums.led += status.is_leader ? 1 : 0;
    sums.lag_entries = std::max(sums.lag_entries, status.commit - std::min(status.commit, status.applied));
    sums.log_bytes += status.log_bytes;
    if (!status.fenced.empty()) node.fenced.push_back({status.shard.value(), status.fenced});
  }
}

void add_condition(NodeStatus& node, const Condition& condition) {
  node.not_ready = condition.not_ready.text;
  node.ready = node.not_ready.empty();
  if (!node.ready) node.not_ready_code = condition.not_ready.code;
  node.takes_no_pushes = condition.takes_no_pushes.text;
  node.takes_no_pushes_code = condition.takes_no_pushes.code;
  node.notes = condition.notes;
  node.open = condition.is_open;
}

void add_remotes(NodeStatus& node, const replication::Replication& replication) {
  for (const replication::RemoteState& state : replication.states()) {
    RemoteStatus& remote = node.remotes.emplace_back(RemoteStatus{state.name, state.why, state.waiting});
    for (const replication::Late& late : state.oldest)
      remote.oldest.push_back({late.name, late.error, in_seconds(late.age)});
    if (!remote.oldest.empty()) remote.lag_s = remote.oldest.front().age_s;
  }
}

/// Why pushes cannot be written to a backend now, by its name. REQUIRES: the node has backends.
std::map<std::string, std::string> failing_backends(const StatusDeps& deps) {
  auto failing = deps.write_back->failing();
  for (const auto& [place, failure] : deps.backends->setup_failures())
    if (place->is_written) failing.emplace(place->name, failure);
  return failing;
}

void add_backlogs(NodeStatus& node, const StatusDeps& deps) {
  const auto row_of = [](const TaskBacklog& backlog) { return Backlog{backlog.waiting, in_seconds(backlog.oldest)}; };
  TaskBacklogs backlogs = deps.monitor->tasks.backlogs();
  for (const auto& [kind, backlog] : backlogs.by_kind) node.tasks[kind] = row_of(backlog);
  if (deps.backends == nullptr) return;
  const auto failing = failing_backends(deps);
  for (const auto& [name, why] : failing) node.backends.push_back({name, why});
  for (const auto& place : deps.backends->places()) {
    const std::string& name = place->name;
    BackendStatus& backend = node.backend_states[name];  // Several places may share a name.
    backend = {row_of(backlogs.by_backend[name]), name, backend.written || place->is_written};
    if (failing.contains(name)) backend.why = failing.at(name);
    if (backend.written) backend.up = !failing.contains(name);
  }
}

/// How many more nodes may fail before a shard loses its quorum, a blob its last replica, or a push its write quorum.
std::uint64_t failure_tolerance(const NodeStatus& node, const StatusDeps& deps) {
  std::set<std::string> usable;
  if (node.ready) usable.insert(deps.self);
  for (const PeerStatus& peer : node.peers)
    if (peer.up) usable.insert(peer.label);
  for (const ClosedPorts& closed : node.closed_ports)
    if (closed.replication) usable.erase(closed.node);
  const auto is_usable = [&](const std::string& label) { return usable.contains(label); };
  std::vector<peers::Member> members = deps.nodes->members();
  std::erase_if(members, std::mem_fn(&peers::Member::leaves));
  const auto live = std::ranges::count_if(members, is_usable, &peers::Member::label);
  const auto replicas = std::min(static_cast<std::ptrdiff_t>(deps.max_replica), std::ssize(members));
  auto tolerance = std::min(replicas - 1 - (std::ssize(members) - live), live - (replicas / 2 + 1));
  for (const ShardView& shard : node.shards)
    tolerance =
        std::min(tolerance, std::ranges::count_if(shard.voters, is_usable) - (std::ssize(shard.voters) / 2 + 1));
  return static_cast<std::uint64_t>(std::max<std::ptrdiff_t>(tolerance, 0));
}

std::vector<Problem> current_problems(const NodeStatus& node, const StatusDeps& deps, const RaisedProblems& raised) {
  if (is_removed(node, deps.self)) return {};
  std::vector<Problem> all = problems_of_node(node);
  std::ranges::copy(reported_by(deps.self, raised), std::back_inserter(all));
  std::ranges::copy(deps.monitor->peers.problems(), std::back_inserter(all));
  if (const auto sync = deps.monitor->disks.slow_sync_seconds())
    all.push_back(
        Problem::of(ProblemCode::kSlowDisk, deps.self, deps.self,
                    fmt::format("the disk of {} is slow: a sync takes {}; this node now leads {} of {} shards",
                                deps.metadata_path, human_duration(*sync), node.groups.led, node.groups.total)));
  const auto ring = deps.groups->ring();
  for (const PeerStatus& peer : node.peers) {
    const std::string& label = peer.label;
    const bool is_member =
        std::ranges::any_of(ring->nodes, [&](const auto& one) { return one.active() && one.label == label; });
    if (!is_member || !peer.way.empty() || !peer.refused.empty()) continue;
    // A node that is paused or hung keeps its connections, so only its silence tells.
    if (peer.up && !peer.heard_ms) continue;
    const Duration silence =
        peer.heard_ms ? Duration(std::chrono::milliseconds(*peer.heard_ms)) : system_clock().monotonic() - deps.started;
    if (silence < kCutFor) continue;
    all.push_back(Problem::of(ProblemCode::kDown, label, label, "unreachable from " + deps.self));
    all.back().since = system_clock().wall() - silence;
  }
  add_failing_workers(all, deps.self, deps.monitor->workers, deps.workers->status());
  return all;
}

Counters traffic_counters() {
  const auto requests = [](const metrics::Labels& labels) { return metrics::sum_of("kr_http_requests_total", labels); };
  const auto tag_latency = metrics::distribution_of("kr_http_request_seconds", {{"server", "build_index"}});
  const auto syncs = log_syncs();
  return {.registry_requests = requests({{"server", "proxy"}}),
          .tracker_requests = requests({{"server", "tracker"}}),
          .server_errors = requests({{"code", "5"}}),
          .received_bytes = metrics::sum_of("kr_blobs_received_bytes_total"),
          .seeded_bytes = metrics::sum_of("kr_p2p_given_bytes_total"),
          .commits = metrics::sum_of("kr_raft_proposals_total"),
          .cpu_seconds = vitals::cpu_seconds(),
          .sync_seconds = syncs.sum,
          .tag_requests = tag_latency.count,
          .pushed_blobs = metrics::distribution_of("kr_blobs_push_seconds").count,
          .syncs = syncs.count,
          .tag_latency = tag_latency.buckets};
}

void add_agents(NodeStatus& node, const StatusDeps& deps) {
  std::vector<AgentStatus> listed;
  for (tracker::Agents::Running& running : deps.agents->list())
    if (listed.size() < kAgentsListed) listed.push_back(std::move(running.agent));
  node.agents = settle(std::move(listed));
  node.agent_states = deps.inventory->counts();
  const tracker::Agents::Hour hour = deps.inventory->last_hour();
  node.last_hour = hour.totals;
  node.uncounted_caches = hour.uncounted_caches;
  node.counted_s = in_seconds(hour.counted);
}

/// What both /status and the metrics need. Updates the problem history.
NodeStatus describe(const StatusDeps& deps, const Condition& condition) {
  const std::vector<peers::Member> members = deps.nodes->members();
  const auto own = std::ranges::find(members, deps.self, &peers::Member::label);
  const group::MembershipStatus membership = deps.groups->membership();
  const std::vector<AgentSeen> agents = agents_seen(deps);
  NodeStatus out{.label = deps.self,
                 .host = own == members.end() ? "" : own->host,
                 .weight = own == members.end() ? 0 : own->weight,
                 .uptime_s = in_seconds(system_clock().monotonic() - deps.started),
                 .up = true,
                 .version = std::string(build_version()),
                 .commit = std::string(build_commit()),
                 .incarnation = deps.incarnation,
                 .blob_store = deps.files->id().str(),
                 .zone = deps.zone,
                 .roles = deps.roles,
                 .ring = ring_status(membership, deps),
                 .resident_bytes = vitals::resident_bytes(),
                 .uploads = deps.uploads->active(),
                 .repair = repair_status(deps),
                 .closed_ports = deps.monitor->peers.closed_ports(),
                 .agents_known = agents.size()};
  out.rollout = {membership.rollout.version, membership.rollout.next, membership.rollout.waits_for};
  out.hashring = {deps.max_replica, deps.hash};
  out.links = cut_links(out, *deps.groups, membership.cuts);
  out.pull_secrets = deps.pull_secrets->counts();
  add_condition(out, condition);
  add_backlogs(out, deps);
  if (deps.replication != nullptr) add_remotes(out, *deps.replication);
  for (const auto& [name, facts] : deps.certificates->in_use())
    out.certificates.push_back({name, to_rfc3339(facts.until)});
  for (const group::PeerStatus& peer : deps.groups->peers())
    out.peers.push_back({peer.label, peer.refused, peer.way, peer.up, milliseconds(peer.heard)});
  for (const vitals::Disk& disk : condition.disks) out.disk[disk.store] = disk_status(disk, deps.monitor->disks);
  add_shard_views(out, deps.groups->status());
  add_agents(out, deps);
  out.failure_tolerance = failure_tolerance(out, deps);
  const RaisedProblems raised = raised_problems();
  derive_problem_fields(out, raised);
  Problems problems = current_problems(out, deps, raised);
  out.traffic = assess_traffic(deps.self, deps.clients->recent(), agents, problems);
  deps.monitor->history.update(problems);
  out.problems = ranked(std::move(problems));
  return out;
}

}  // namespace

RingStatus ring_status(const StatusDeps& deps) { return ring_status(deps.groups->membership(), deps); }

NodeStatus node_status(const StatusDeps& deps) {
  NodeStatus out = describe(deps, deps.condition());
  out.agents_seen = deps.peer_index->agents();
  out.torrents_seen = deps.peer_index->torrents();
  out.counters = traffic_counters();
  return out;
}

void measure(const StatusDeps& deps) {
  const Condition condition = deps.condition();
  const NodeStatus node = describe(deps, condition);
  vitals::measure_ready(node.ready);
  for (const vitals::Disk& disk : condition.disks) {
    vitals::measure(disk);
    metrics::gauge("kraken_disk_used_bytes", "Bytes in the store's own files when they were last listed",
                   {{"store", disk.store}})
        .set(static_cast<double>(node.disk.at(disk.store).used_bytes.value_or(0)));
  }
  metrics::gauge("kraken_failure_tolerance",
                 "How many more nodes may fail before pushes or pulls do, as this node sees it")
      .set(static_cast<double>(node.failure_tolerance));
  metrics::gauge("kraken_agents", "Agents that report to this node").set(static_cast<double>(node.agents_known));
  for (const std::string_view name : agent_state::kAll) {
    const auto count = node.agent_states.find(std::string(name));
    metrics::gauge("kraken_fleet_agents", "Agents that last reported to this node, by their state in `kraken agents`",
                   {{"state", std::string(name)}})
        .set(count == node.agent_states.end() ? 0 : static_cast<double>(count->second));
  }
  for (const auto& [kind, backlog] : node.tasks)
    metrics::gauge("kraken_task_oldest_age_seconds",
                   "Seconds for which the oldest background task has been due, in the shards that this node leads",
                   {{"kind", kind}})
        .set(backlog.oldest_seconds);
  for (const auto& [name, backend] : node.backend_states)
    if (backend.up)
      metrics::gauge("kraken_backend_up", "0 while this node's writes to the backend fail, otherwise 1",
                     {{"backend", name}})
          .set(*backend.up ? 1 : 0);
  const ShardSums& groups = node.groups;
  metrics::gauge("kraken_lag_entries",
                 "Committed Raft entries that this node has yet to apply, in the shard with the most")
      .set(static_cast<double>(groups.lag_entries));
  metrics::gauge("kraken_shards_without_leader", "Shards that cannot be written because this node knows of no leader")
      .set(static_cast<double>(groups.without_leader.size()));
  const auto is_electing = [&](const ShardView& shard) {
    return shard.local && shard.leader.empty() && reaches_majority(node, shard.voters);
  };
  metrics::gauge("kraken_shards_electing",
                 "This node's shards that have no leader although it reaches a majority of their voters")
      .set(static_cast<double>(std::ranges::count_if(node.shards, is_electing)));
  metrics::gauge("kraken_ring_settled", "1 if all shards and blobs are placed according to the current ring")
      .set(node.ring.settled ? 1 : 0);
  for (const ProblemKind& kind : problem_kinds())
    metrics::gauge("kraken_problems", "Problems that this node sees; `kraken help CODE` explains each",
                   {{"code", std::string(kind.code)}, {"severity", std::string(kind.severity)}})
        .set(static_cast<double>(std::ranges::count(node.problems, kind.code, &Problem::code)));
}

}  // namespace kraken::health
