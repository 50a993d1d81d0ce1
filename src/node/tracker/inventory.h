#pragma once
// Keeps this node's record of agents (agents.h) across restarts, and in line with the other nodes' records. It writes
// nothing to the Raft log, so it works without a quorum. Threads: any, except that each step has one caller at a time.

#include <filesystem>
#include <mutex>

#include "src/api/messages/fleet.h"
#include "src/net/workers.h"
#include "src/node/peers/nodes.h"
#include "src/node/tracker/agents.h"

namespace kraken::tracker {

class Inventory {
 public:
  /// The references outlive it.
  struct Deps {
    Agents& agents;
    const peers::Nodes& nodes;
    net::FilePool& pool;
    std::filesystem::path file;
    std::function<PullTotals()> counters;  // this node's own, since its start
  };

  /// Reads the file, which blocks. One that cannot be read is reported as an event.
  explicit Inventory(Deps deps);

  /// REQUIRES: the scope stops before this is destroyed.
  void add_workers(net::WorkerScope& scope);
  void add_route(http::Router& router) const;

  /// This node's part of the fleet, before health::settle.
  health::Fleet own() const;
  /// By state. An agent that several nodes know counts on one of them, once they have compared their records.
  health::AgentCounts counts() const;
  Agents::Hour last_hour() const { return deps_.agents.last_hour(deps_.counters); }

  /// Forgets the agents of which other nodes know better, and marks the remaining silent ones as missing.
  net::Task<> review();
  /// `is_last`: this process counts nothing more.
  net::Task<> save(bool is_last);

 private:
  std::vector<health::FleetAgent> records() const;
  health::Fleet records_named(const health::AgentNames& question) const;
  net::Task<> save_if_due();

  const Deps deps_;
  struct Saved {
    std::optional<std::uint64_t> revision;  // none: the file must be replaced
    PullTotals hour;
    MonotonicTime at;
    std::size_t agents = 0;
  } saved_{};
  mutable std::mutex mutex_;                   // guards the rest
  std::vector<health::FleetAgent> namesakes_;  // on other nodes, at other addresses
  MonotonicTime reviewed_at_ = system_clock().monotonic();
};

}  // namespace kraken::tracker
