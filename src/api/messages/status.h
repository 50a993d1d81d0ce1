#pragma once
// The schema of /status. Member names are JSON keys, which tests/support/golden/status pins for the newest release. An
// optional that is absent is unknown, or does not apply.
// Threads: plain values.

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "src/api/messages/agent_state.h"
#include "src/base/last_hour.h"
#include "src/base/outcomes.h"
#include "src/base/problem_kinds.h"

namespace kraken::health {

using Strings = std::vector<std::string>;

/// Code and subject identify a problem over time and across the nodes that report it.
struct Problem {
  std::string code{};     // a string, because a newer node may send one that ProblemCode lacks
  std::string node{};     // where to act; empty: anywhere
  std::string subject{};  // the node, backend, shard or other thing that is affected
  std::string text{};
  std::string next{};               // empty: that of its kind
  std::optional<WallTime> since{};  // none: when this node first saw it
  std::string severity{};           // empty: that of its kind
  void fields(this auto& s, auto each) {
    KR_REQUIRED(code, severity, text) KR_SPARSE(node) KR_ADDED(subject, since, next)
  }
  static Problem of(ProblemCode kind, std::string at_node, std::string about, std::string message) {
    return {std::string(problem_kind(kind).code), std::move(at_node), std::move(about), std::move(message)};
  }
  bool is(ProblemCode kind) const { return code == problem_kind(kind).code; }
};
using Problems = std::vector<Problem>;

/// The text for a terminal, preceded by the node.
std::string problem_text(const Problem& problem);
/// The command for a terminal, followed by the place to run it.
std::string problem_next(const Problem& problem);

struct DiskStatus {
  std::string path{}, error{};
  std::optional<std::uint64_t> used_bytes{}, total_bytes{}, free_bytes{};
  std::uint64_t reserve_bytes = 0;
  bool full = false;
  void fields(this auto& s, auto each) {
    KR_REQUIRED(path, reserve_bytes, full) KR_SPARSE(used_bytes, total_bytes, free_bytes, error)
  }
};

struct RingMember {
  std::string label{}, host{}, incarnation{};
  std::string state{};  // active, leaving or dead
  std::uint16_t port = 0;
  double weight = 0;
  std::uint32_t member = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(label, host, port, weight, state, member, incarnation) }
  bool is_active() const { return state == "active"; }
};

/// See group::MembershipStatus.
struct RingStatus {
  std::string cluster{}, standing{}, waits_for{};
  std::uint64_t epoch = 0, satisfied = 0, shards = 0, replicas = 0;
  bool settled = false;
  std::uint64_t belong = 0, here = 0;
  bool filling = false;
  std::optional<Strings> claimed{};
  std::vector<RingMember> nodes{};
  std::set<std::string> changes{};  // the labels that this member's hashstate adds, removes or gives another weight
  /// Why the ring is not yet what this node's hashstate says; empty if it is.
  std::string pending_change() const;
  void fields(this auto& s, auto each) {
    KR_REQUIRED(cluster, epoch, settled, satisfied, shards, standing, replicas, nodes, belong, here, filling)
    KR_SPARSE(waits_for, claimed, changes)
  }
};

struct RolloutStatus {
  std::uint32_t version = 1, next = 1;  // the cluster version, and the newest that this node supports
  Strings waits_for{};
  void fields(this auto& s, auto each) { KR_REQUIRED(version, next, waits_for) }
};

/// Two nodes that cannot reach each other. Requests are relayed through `way`.
struct CutLink {
  Strings between{};
  std::string way{};
  double for_s = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(between, way, for_s) }
};

struct ShardMove {
  std::string phase{}, to{}, from{};
  std::uint64_t behind = 0, percent = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(phase, to, from, behind, percent) }
};

struct ShardDigest {
  std::uint64_t index = 0;
  std::string value{};
  void fields(this auto& s, auto each) { KR_REQUIRED(index, value) }
};

struct ShardStatus {
  std::uint64_t shard = 0, term = 0, commit = 0;
  std::uint64_t lag = 0;  // entries that the slowest replica has yet to apply
  std::string leader{};
  Strings voters{}, learners{};
  std::optional<ShardMove> move{};
  std::optional<Strings> lacks{};  // the voters that its leader misses
  void fields(this auto& s, auto each) {
    KR_REQUIRED(shard, leader, term, voters, commit, lag) KR_SPARSE(learners, move, lacks)
  }
};

/// One node's view of a shard; see group::ShardStatus. Without a replica, `leader` is only a guess.
struct ShardView : ShardStatus {
  bool local = false, is_leader = false, serving = false;
  std::uint64_t first = 0, last = 0, applied = 0, log_bytes = 0;
  double time_s = 0;
  std::string fenced{};
  std::optional<ShardDigest> digest{};
  std::optional<std::uint64_t> leader_heard_ms{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(shard, leader, voters, local)
    if (!s.local) return;
    KR_REQUIRED(is_leader, serving, term, first, last, commit, applied, log_bytes, time_s)
    KR_SPARSE(learners, move, lacks, digest, fenced, leader_heard_ms)
  }
};

struct ShardSums {
  std::uint64_t total = 0, local = 0, led = 0, lag_entries = 0, log_bytes = 0;
  std::vector<std::uint64_t> without_leader{};
  void fields(this auto& s, auto each) { KR_REQUIRED(total, local, led, lag_entries, log_bytes, without_leader) }
};

struct FencedShard {
  std::uint64_t shard = 0;
  std::string why{};
  void fields(this auto& s, auto each) { KR_REQUIRED(shard, why) }
};

struct PeerStatus {
  std::string label{}, refused{}, way{};
  bool up = false;
  std::optional<std::uint64_t> heard_ms{};
  void fields(this auto& s, auto each) { KR_REQUIRED(label, up) KR_SPARSE(heard_ms, refused, way) }
};

struct ClosedPorts {
  std::string node{}, error{};
  std::set<std::uint16_t> ports{};
  bool admin = false, replication = false;  // whether such a port is among them
  void fields(this auto& s, auto each) { KR_REQUIRED(node, ports, error, admin, replication) }
};

inline constexpr std::size_t kAgentsListed = 1000;  // the others are counted

struct Backlog {
  std::uint64_t waiting = 0;
  double oldest_seconds = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(waiting, oldest_seconds) }
};

struct BackendStatus : Backlog {
  std::string name{};
  bool written = false;
  std::optional<bool> up{};  // known only if it is written
  std::string why{};         // its writes fail, or the upstream cannot be used
  std::string state{};       // in ClusterStatus: state_of(*this)
  void fields(this auto& s, auto each) { KR_REQUIRED(name, written, up, waiting, oldest_seconds) KR_SPARSE(why, state) }
};

struct FailingBackend {
  std::string name{}, why{};
  void fields(this auto& s, auto each) { KR_REQUIRED(name, why) }
};

struct LateValue {
  std::string value{}, error{};
  double age_s = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(value, age_s) KR_SPARSE(error) }
};

struct RemoteStatus {
  std::string name{}, why{};  // why it is unreachable
  std::uint64_t waiting = 0;
  double lag_s = 0;
  std::vector<LateValue> oldest{};
  void fields(this auto& s, auto each) { KR_REQUIRED(name, waiting, lag_s, oldest) KR_SPARSE(why) }
};

struct CertificateExpiry {
  std::string name{}, not_after{};
  void fields(this auto& s, auto each) { KR_REQUIRED(name, not_after) }
};

struct HashringSettings {
  std::uint64_t max_replica = 0;
  std::string hash{};
  void fields(this auto& s, auto each) { KR_REQUIRED(max_replica, hash) }
};

/// What repair has left to do, on one node or on several; see upkeep::RepairStatus.
struct RepairWork {
  std::uint64_t epoch = 0, copies_left = 0, bytes_left = 0, let_go_left = 0, without_copy = 0;
  double bytes_per_second = 0;
  std::set<std::string> waits_for{};
  std::optional<double> eta_s{};
  void work_fields(this auto& s, auto each) {
    KR_REQUIRED(epoch, copies_left, bytes_left, let_go_left, bytes_per_second, without_copy, waits_for) KR_SPARSE(eta_s)
  }
  void add(const RepairWork& other);
};

struct HashingStatus {
  bool running = false;
  std::optional<std::string> after{};
  std::uint64_t finished_unix = 0, files = 0, corrupt = 0, unreadable = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(running, after, finished_unix, files, corrupt, unreadable) }
};

struct ScrubStatus {
  bool running = false;
  std::uint64_t rounds = 0, files = 0, orphans = 0, left = 0, entered = 0, missing = 0, waits = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(running, rounds, files, orphans, left, entered, missing, waits) }
};

struct RepairStatus : RepairWork {
  std::uint64_t shards_led = 0, shards_satisfied = 0;
  std::optional<Strings> lost{};
  std::optional<std::uint64_t> copies_done{}, bytes_done{}, let_go_done{};  // these and the rest: of one node only
  std::optional<HashingStatus> hashing{};
  std::optional<ScrubStatus> scrub{};
  std::optional<std::set<std::uint64_t>> led{}, pending{};  // shards, and those of them that are not satisfied
  void fields(this auto& s, auto each) {
    s.work_fields(each);
    KR_REQUIRED(shards_led, shards_satisfied)
    KR_SPARSE(lost, copies_done, bytes_done, let_go_done, hashing, scrub, led, pending)
  }
};

/// Totals since the start, from which `kraken top` computes rates.
struct Counters {
  double registry_requests = 0, tracker_requests = 0, server_errors = 0, received_bytes = 0, seeded_bytes = 0;
  double commits = 0, cpu_seconds = 0, sync_seconds = 0;
  std::uint64_t tag_requests = 0, pushed_blobs = 0, syncs = 0;
  std::vector<std::pair<double, std::uint64_t>> tag_latency{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(registry_requests, tag_requests, tracker_requests, server_errors, pushed_blobs, received_bytes)
    KR_REQUIRED(seeded_bytes, commits, cpu_seconds, syncs, sync_seconds, tag_latency)
  }
};

/// GET /status?scope=node. The texts `certificate` to `foreign_backends` repeat entries of `problems`.
struct NodeStatus {
  std::string label{}, host{}, error{};
  double weight = 0, uptime_s = 0;
  bool up = false, ready = false;
  bool leaves = false;  // it was removed from the ring, and has not been stopped yet
  std::string version{}, commit{}, incarnation{}, blob_store{}, zone{};
  std::string not_ready{}, not_ready_code{}, takes_no_pushes{}, takes_no_pushes_code{};
  std::string certificate{}, users_file{}, audit_log{}, open_peers{};
  Strings conflicts{}, foreign_backends{};
  std::vector<FailingBackend> backends{};
  std::vector<RemoteStatus> remotes{};
  std::vector<CertificateExpiry> certificates{};
  std::vector<std::pair<std::string, std::uint16_t>> roles{};  // with their ports
  RingStatus ring{};
  RolloutStatus rollout{};
  std::vector<CutLink> links{};
  HashringSettings hashring{};
  ShardSums groups{};
  std::vector<FencedShard> fenced{};
  std::vector<PeerStatus> peers{};
  std::map<std::string, DiskStatus, std::greater<>> disk{};  // metadata, then blobs
  std::uint64_t resident_bytes = 0, uploads = 0, agents_seen = 0, torrents_seen = 0;
  std::map<std::string, std::uint64_t> pull_secrets{};  // checks since the start, by result
  std::vector<std::string> notes{};
  RepairStatus repair{};
  std::vector<ClosedPorts> closed_ports{};
  std::map<std::string, Backlog> tasks{};  // by kind
  std::map<std::string, BackendStatus> backend_states{};
  std::uint64_t failure_tolerance = 0, agents_known = 0;
  Traffic traffic{};  // with that of its agents
  Problems problems{};
  Counters counters{};
  std::optional<std::vector<AgentStatus>> agents{};  // ClusterStatus has these two merged instead
  std::vector<ShardView> shards{};
  AgentCounts agent_states{};
  PullTotals last_hour{};              // with that of its agents
  std::optional<double> counted_s{};   // for this long, `last_hour` lacks nothing
  std::uint64_t uncounted_caches = 0;  // agents that do not say how many bytes they served
  bool open = false;                   // by access.open
  std::string state{};                 // in ClusterStatus: state_of(*this)
  void fields(this auto& s, auto each) {
    KR_REQUIRED(label, host, weight, up) KR_SPARSE(error, leaves, state) if (!s.up) return;
    KR_REQUIRED(version, incarnation, blob_store, uptime_s, ready, roles, ring, groups, peers, disk, resident_bytes)
    KR_REQUIRED(uploads, repair, agents_seen, torrents_seen, commit, rollout, hashring, closed_ports)
    KR_REQUIRED(failure_tolerance, traffic, problems, counters, agents_known)
    KR_ADDED(last_hour)
    KR_SPARSE(not_ready, not_ready_code, takes_no_pushes, takes_no_pushes_code, backends, remotes, conflicts)
    KR_SPARSE(certificate, users_file, audit_log, open_peers, foreign_backends, certificates, links, zone)
    KR_SPARSE(pull_secrets, notes, fenced, tasks, backend_states, agents, shards, open, agent_states, counted_s)
    KR_SPARSE(uncounted_caches)
  }
};

/// "down", "leaving", "waiting", "no pushes" or "ready".
std::string state_of(const NodeStatus& node);
/// "failing", "no failed writes" or "read-only".
std::string state_of(const BackendStatus& backend);

struct ShardSummary {
  std::uint64_t total = 0;
  std::map<std::string, std::uint64_t> leaders{};
  std::vector<std::uint64_t> without_leader{};
  void fields(this auto& s, auto each) { KR_REQUIRED(total, leaders, without_leader) }
};

/// Whether one more node may be restarted, or lose its disk, without an unwritable shard or too few replicas of a blob.
struct NextNode {
  bool restart = false, replace = false;
  std::string words{}, waits_for{};
  bool lag = false;  // the only obstacle is that some nodes have not caught up
  void fields(this auto& s, auto each) { KR_REQUIRED(restart, replace, words, waits_for) KR_SPARSE(lag) }
};

struct ClusterHealth {
  std::string state{};              // ok, unknown, degraded or unavailable
  std::uint64_t tolerance = 0;      // how many more nodes may fail
  std::optional<WallTime> since{};  // the start of the oldest problem
  std::string text{};
  void fields(this auto& s, auto each) { KR_REQUIRED(state, tolerance, since, text) }
};

/// What hosts received in the last hour. The four shares add up to `received_bytes`.
struct Savings {
  std::uint64_t received_bytes = 0;
  std::uint64_t cache_bytes = 0, peer_bytes = 0, node_bytes = 0, upstream_bytes = 0;
  std::optional<std::uint64_t> spared_bytes{};  // received, less what backends sent; none without backends
  double counted_s = 0;                         // the part of the hour that the responding nodes have in full
  std::string partial{};                        // what the figures lack, in words; empty: nothing
  void fields(this auto& s, auto each) {
    KR_REQUIRED(received_bytes, cache_bytes, peer_bytes, node_bytes, upstream_bytes, spared_bytes, counted_s, partial)
  }
};

/// GET /status.
struct ClusterStatus {
  std::string words{}, asked{};
  std::vector<NodeStatus> nodes{};
  ShardSummary summary{};
  RepairStatus repair{};
  std::vector<ShardStatus> shards{};
  std::vector<AgentStatus> agents{};
  std::vector<CutLink> links{};
  std::vector<RemoteStatus> remotes{};
  std::map<std::string, Backlog> tasks{};
  std::vector<BackendStatus> backends{};
  Strings zone_risks{};
  Problems problems{};
  Traffic traffic{};
  std::optional<NextNode> next{};
  WallTime at{};
  ClusterHealth health{};
  std::optional<RawJson> backup{};  // of src/node/backup
  std::optional<RolloutStatus> rollout{};
  AgentCounts agent_states{};  // also of those that `agents` leaves out
  PullTotals last_hour{};
  std::optional<Savings> savings{};
  bool is_brief = false;
  std::optional<RingStatus> ring{};  // newest_ring()
  void fields(this auto& s, auto each) {
    KR_REQUIRED(words, asked, nodes, summary, repair, links, remotes, tasks, backends, problems, at, traffic, health)
    KR_ADDED(last_hour)
    KR_SPARSE(next, zone_risks, backup, rollout, agent_states, savings, ring) if (s.is_brief) return;
    KR_REQUIRED(shards, agents)
  }
  /// Its epoch is 0 if no node has a ring.
  RingStatus newest_ring() const;
  /// See RingStatus::pending_change.
  std::string pending_ring_change() const;
  bool has_problem(ProblemCode code) const;
  /// All but the system shard. `repair.shards_led` misses a shard that is between two leaders.
  std::uint64_t shards_to_repair() const;
};

}  // namespace kraken::health
