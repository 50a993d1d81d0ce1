#pragma once
// The responses that nodes collect from each other, besides /status. diagnosis.h, repair.h, rights.h and swarm.h list
// the routes. Member names are JSON keys.
// Threads: plain values.

#include "src/api/messages/status.h"

namespace kraken::admin {

using health::Strings;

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
  double upstream_seconds = 0;  // of `network_seconds`, while the nodes were still fetching the image; a node adds it
  void fields(this auto& s, auto each) {
    KR_SPARSE(agent)
    KR_REQUIRED(error, blobs, running, bytes, fetched_bytes, seconds, network_seconds, age_seconds)
    KR_SPARSE(upstream_seconds)
  }
};

struct Pulls {
  std::uint64_t agents = 0, asked = 0;  // of the running agents that have pulled the image
  std::vector<AgentPull> pulls{};
  Strings unanswered{};
  std::string digest{}, resolved_by{};
  double lookup_seconds = 0;
  std::string upstream{};  // the backend that the nodes have recently fetched from
  Strings incomplete{};    // as in teams::Whereabouts
  void fields(this auto& s, auto each) {
    KR_REQUIRED(unanswered, agents, pulls, asked) KR_SPARSE(digest, resolved_by, lookup_seconds, upstream, incomplete)
  }
};

/// A node's latest fetches of blobs from backends.
struct Fetches {
  struct Fetch {
    std::string digest{}, backend{};
    double began_s = 0, ended_s = 0;  // ago; the latter is 0 while it runs
    void fields(this auto& s, auto each) { KR_REQUIRED(digest, backend, began_s, ended_s) }
  };
  std::vector<Fetch> fetches{};
  void fields(this auto& s, auto each) { KR_REQUIRED(fetches) }
};

struct SwarmLook {
  std::uint64_t agents = 0;
  Strings unanswered{};
  std::vector<RawJson> hosts{};
  void fields(this auto& s, auto each) { KR_REQUIRED(agents, unanswered, hosts) }
};

struct RightsState {
  std::string state{};  // missing where a node confirms a policy
  void fields(this auto& s, auto each) { KR_ADDED(state) }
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

struct NodeRepairProgress : health::RepairWork {
  std::string label{};
  std::uint64_t next = 0;
  std::vector<RepairEvent> events{};
  std::set<std::uint64_t> led{}, pending{};
  health::RingStatus ring{};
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

struct RepairProgress : health::RepairWork {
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
