#pragma once
// Tells a node twice a minute that this agent runs, and more often while something is wrong. The reply is how the agent
// learns of blocks, permissions and preheat jobs. Threads: the loop of its scope, except where noted.

#include <functional>
#include <optional>
#include <string>

#include "src/agent/cluster/cluster.h"
#include "src/agent/health_watch.h"
#include "src/api/messages/heartbeat.h"
#include "src/net/workers.h"

namespace kraken::agent {

class Heartbeat {
 public:
  struct Report {
    api::Heartbeat message;
    bool is_ready = false;
  };
  /// Writes the next report. If the last reply said that the cluster is ready, it need not ask the cluster again.
  using Writer = std::function<net::Task<Report>(bool is_cluster_ready)>;
  /// Takes the reply to a report, or the reason why there is none.
  using Listener = std::function<net::Task<>(api::Heartbeat sent, Result<api::HeartbeatReply> reply)>;

  /// Adds its workers to `scope`, which stops before this is destroyed. The references outlive it.
  Heartbeat(Cluster& cluster, const HealthWatch& health, net::Event& requested, Writer write, Listener listen,
            net::WorkerScope& scope);

  /// Tells all nodes that this agent stops. REQUIRES: the scope has stopped.
  net::Task<> leave();

 private:
  net::Task<> beat();
  net::Task<> look_for_news();
  void set_pace(const Report& report, const Result<api::HeartbeatReply>& reply);
  /// Keeps the cluster from counting this agent twice. A node that stays silent forgets it by itself.
  net::Task<> leave_other_nodes(api::Heartbeat farewell);

  Cluster& cluster_;
  const HealthWatch& health_;
  net::Event& requested_;
  const Writer write_;
  const Listener listen_;
  net::WorkerScope& scope_;
  std::optional<api::Heartbeat> farewell_;  // for the name and address under which the cluster lists this agent
  std::optional<AgentHealth> reported_;     // none while a report is under way
  std::string node_;                        // the label of the node that replied last
  PullTotals acknowledged_;                 // what the nodes have counted
  bool is_cluster_ready_ = false;
  bool has_failed_ = false;
  std::uint32_t troubled_beats_ = 0;  // in a row
};

}  // namespace kraken::agent
