#pragma once
// The agents' side of preheat jobs. An agent talks to one node, which keeps its progress in memory, so questions about
// all agents go to every node. Threads: any loop.

#include "src/node/peers/nodes.h"
#include "src/node/preheat/jobs.h"
#include "src/node/tracker/agents.h"

namespace kraken::preheat {

/// Every running agent reports to some node this often.
inline constexpr Duration kHeartbeat = std::chrono::seconds(30);
/// The agents of a node that is down for this long have turned to other nodes.
inline constexpr Duration kAgentsHaveMoved = 2 * kHeartbeat;

struct Sighting {
  Progress progress;
  MonotonicTime at{};
};
using Sightings = std::map<std::string, Sighting>;  // by target

class Fleet {
 public:
  /// For how long this node has heard nothing from another.
  using Silence = std::function<Duration(const std::string& label)>;

  /// The references outlive this.
  Fleet(Jobs& jobs, const tracker::Agents& agents, const peers::Nodes& nodes, Silence silence)
      : jobs_(jobs), agents_(agents), nodes_(nodes), silence_(std::move(silence)) {}

  /// See select_agents.
  net::Task<Selection> select(std::vector<std::string> selectors);
  /// Gives the job the agents that its open patterns have missed, and closes them. Returns false, and changes nothing,
  /// while some agents may still be unknown. REQUIRES: the job's agents are stored.
  net::Task<bool> complete_selection(Job job);
  /// Updates `sightings` with what the reachable nodes have heard about a job.
  net::Task<> collect(std::string id, Sightings& sightings);

  bool has_work() const;
  /// Records an agent's progress and returns its part of `jobs`. It fails those whose repository it may not pull.
  Work exchange(const std::vector<Job>& jobs, Report report,
                const std::function<bool(const std::string& repository)>& may_pull);
  void forget_ended_jobs();

  /// Returns the jobs that this node's agents have all finished since the last call.
  std::set<std::string> take_finished();
  /// Asks the coordinator to sum the job up now.
  void add_news(const std::string& id);
  bool take_news(const std::string& id);

  /// Notified when take_finished() has a job.
  net::Event finished;

  // This node's part of select() and collect().
  NodeAgents local_agents() const;
  NodeProgress local_progress(const std::string& id) const;

 private:
  net::Task<Roster> list_agents();
  Duration uptime() const { return system_clock().monotonic() - started_; }

  Jobs& jobs_;
  const tracker::Agents& agents_;
  const peers::Nodes& nodes_;
  const Silence silence_;
  const MonotonicTime started_ = system_clock().monotonic();
  mutable std::mutex mutex_;
  std::map<std::string, Sightings> sightings_;  // by job
  std::set<std::string> finished_, news_;       // jobs
};

}  // namespace kraken::preheat
