#pragma once
// The responses that nodes collect from each other, besides /status. diagnosis.h, repair.h, rights.h and swarm.h list
// the routes. Member names are JSON keys.
// Threads: plain values.

#include "src/api/messages/status.h"

namespace kraken::admin {

struct AgentPresence {
  double heard_s = 0, uptime_s = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(heard_s, uptime_s) }
};

struct PeerSummary {
  std::string version{};
  double time = 0;  // Unix seconds
  bool listening = false;
  std::map<std::string, std::string> settings{};
  std::map<std::string, AgentPresence> agents{};  // by address: those of the request that report to this node
  void fields(this auto& s, auto each) { KR_REQUIRED(version, time, listening, settings) KR_SPARSE(agents) }
};

struct NodeEvent {
  std::string time{}, node{}, code{}, subject{}, text{};
  void fields(this auto& s, auto each) { KR_REQUIRED(time, node, code, subject, text) }
};

struct Events {
  std::vector<NodeEvent> events{};
  Strings unanswered{};
  void fields(this auto& s, auto each) { KR_REQUIRED(unanswered, events) }
};

struct NodeCheck {
  std::string node{};
  bool ok = false;
  std::string why{};
  std::optional<double> seconds{};
  void fields(this auto& s, auto each) { KR_REQUIRED(node, ok, seconds, why) }
};

struct Checks {
  std::vector<NodeCheck> nodes{};
  Strings unanswered{};
  void fields(this auto& s, auto each) { KR_REQUIRED(unanswered, nodes) }
};

/// See agent::PullLog::summary.
struct AgentPull {
  std::string agent{}, error{};
  std::uint64_t blobs = 0, running = 0, bytes = 0, fetched_bytes = 0;
  double seconds = 0, network_seconds = 0, age_seconds = 0;
  void fields(this auto& s, auto each) {
    KR_SPARSE(agent) KR_REQUIRED(error, blobs, running, bytes, fetched_bytes, seconds, network_seconds, age_seconds)
  }
};

struct Pulls {
  std::uint64_t agents = 0, asked = 0;
  std::vector<AgentPull> pulls{};
  Strings unanswered{};
  void fields(this auto& s, auto each) { KR_REQUIRED(unanswered, agents, pulls, asked) }
};

struct SwarmLook {
  std::uint64_t agents = 0;
  Strings unanswered{};
  std::vector<RawJson> hosts{};
  void fields(this auto& s, auto each) { KR_REQUIRED(agents, unanswered, hosts) }
};

struct RightsState {
  std::string state{};      // missing where a node confirms a policy
  bool revocations = true;  // without it, a node of 0.6.0 counts a revocation as unconfirmed
  void fields(this auto& s, auto each) { KR_ADDED(state) KR_SPARSE(revocations) }
};

struct NodeRepairStart {
  std::string label{};
  std::uint64_t epoch = 0, request = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(label, epoch, request) }
};

struct RepairStart {
  std::uint64_t epoch = 0;
  std::string cursor{};
  std::map<std::string, std::string> unreachable{};
  std::string job{};
  void fields(this auto& s, auto each) { KR_REQUIRED(epoch, cursor, unreachable) KR_SPARSE(job) }
};

struct RepairEvent {
  std::string origin{}, content{}, what{}, error{};  // what: repaired or deleted
  void fields(this auto& s, auto each) { KR_REQUIRED(origin, content, what, error) }
};

struct NodeRepairProgress : RepairWork {
  std::string label{};
  std::uint64_t next = 0;
  std::vector<RepairEvent> events{};
  std::set<std::uint64_t> led{}, pending{};
  RingStatus ring{};
  bool checks_files = false;
  std::uint64_t checked_records = 0;
  void fields(this auto& s, auto each) {
    KR_REQUIRED(label, next, events, led, pending, ring) KR_SPARSE(checks_files, checked_records) s.work_fields(each);
  }
};

struct RepairedShards {
  std::uint64_t total = 0, satisfied = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(total, satisfied) }
};

struct RepairProgress : RepairWork {
  bool satisfied = false;
  std::string why{}, cursor{};
  std::vector<RepairEvent> events{};
  RepairedShards shards{};
  std::uint64_t steps = 0;  // changes while shards move or files are checked
  bool has_moved_since(const RepairProgress& before) const;
  void fields(this auto& s, auto each) {
    KR_REQUIRED(satisfied, why, cursor, events, shards) KR_SPARSE(steps) s.work_fields(each);
  }
};

struct RepairStep {
  std::string content{}, origin{}, what{};  // what: copy, delete or forget
  std::uint64_t bytes = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(content, origin, what, bytes) }
};

struct RepairPlan {
  std::vector<RepairStep> steps{};
  bool more = false;
  void fields(this auto& s, auto each) { KR_REQUIRED(steps, more) }
};

}  // namespace kraken::admin
