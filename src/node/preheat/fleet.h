#pragma once
// The agents' side of preheat jobs. An agent talks to one node, which keeps its progress in memory, so questions about
// all agents go to every node. A target is an agent's name, or NAME@ADDRESS where several agents share a name.
// Threads: any loop.

#include "src/core/ring/current.h"
#include "src/node/blobs/forward.h"
#include "src/node/preheat/jobs.h"
#include "src/node/tracker/agents.h"

namespace kraken::preheat {

/// An agent that is silent for this long has failed. Four heartbeats.
inline constexpr Duration kSilenceMax = std::chrono::minutes(2);

struct Sighting {
  Progress progress;
  MonotonicTime at{};
};
using Sightings = std::map<std::string, Sighting>;  // by target

class Fleet {
 public:
  /// `addresses` are those of the nodes' admin ports. The references outlive this.
  Fleet(const Jobs& jobs, const tracker::Agents& agents, const ring::CurrentRing& ring, http::Client& client,
        ring::Addresses addresses)
      : jobs_(jobs), agents_(agents), ring_(ring), client_(client), addresses_(std::move(addresses)) {}

  struct Selection {
    Targets agents;
    std::string warning;  // why agents may be missing
  };
  /// A selector is a name, a shell pattern, "all" or a percentage. kNotFound if any but a name matches no agent.
  net::Task<Selection> select(std::vector<std::string> selectors);
  /// Updates `sightings` with what the reachable nodes have heard about a job.
  net::Task<> collect(std::string id, Sightings& sightings);

  bool has_work() const;
  /// Records an agent's progress and returns its jobs. It fails those whose repository it may not pull.
  Work exchange(Report report, const http::RequestHead& head);
  void forget_ended_jobs();

  // This node's part of select() and collect().
  std::string local_agents() const;
  std::string local_progress(const std::string& id) const;

 private:
  net::Task<std::string> ask(std::string label, std::string target);
  net::Task<std::vector<Result<std::string>>> ask_all(std::string target);

  const Jobs& jobs_;
  const tracker::Agents& agents_;
  const ring::CurrentRing& ring_;
  http::Client& client_;
  const ring::Addresses addresses_;
  const MonotonicTime started_ = system_clock().monotonic();
  mutable std::mutex mutex_;
  std::map<std::string, Sightings> sightings_;  // by job
};

}  // namespace kraken::preheat
