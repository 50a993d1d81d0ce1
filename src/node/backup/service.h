#pragma once
// Runs backup operations on a node: on request, and on schedule if the node leads the system shard. Threads: any.

#include <atomic>
#include <nlohmann/json_fwd.hpp>
#include <set>

#include "src/api/messages/backup_request.h"
#include "src/base/problems.h"
#include "src/net/event.h"
#include "src/net/file_pool.h"
#include "src/net/workers.h"
#include "src/node/backup/cluster.h"
#include "src/node/backup/state.h"
#include "src/node/jobs/scheduler.h"
#include "src/node/metadata/settings_follower.h"

namespace kraken::http {
class Router;
}

namespace kraken::backup {

class Job;

class Service {
 public:
  /// The references outlive the service. Stopping `workers` cancels operations, which release the lease while the
  /// runner stops.
  Service(Cluster cluster, LocalState& state, metadata::SettingsFollower& settings, net::Workers& workers,
          net::Executor executor);

  jobs::ClusterSchedule schedule();
  /// `agents` lists those that report to this node.
  void add_routes(http::Router& router, std::function<std::vector<AgentAddress>()> agents);

  /// Returns the fields of the result event.
  net::Task<nlohmann::ordered_json> run(std::string operation, Job& job);

  /// Notes a backend that is empty before its first write, because it has no images that a backup could miss.
  net::Task<> before_write_back(std::string backend);

  /// A JSON object. It does not touch the location.
  std::string status() const;

 private:
  struct Supervisor;

  net::Task<> release(std::string operation, const Job& job, std::optional<Error> error);
  net::Task<> cancel_operations();
  net::Task<bool> is_due();
  net::Task<> run_scheduled(jobs::Run& own);
  /// In Unix seconds; 0 without a schedule.
  std::uint64_t due_at(const State& state) const;
  void publish_metrics() const;
  RaisedProblems find_problems() const;

  const Cluster cluster_;
  LocalState& state_;
  metadata::SettingsFollower& settings_;
  net::FilePool pool_{4, 1024, "backup"};
  ProblemCheck problems_{[this] { return find_problems(); }};
  std::atomic<bool> is_stopping_{false};
  net::Event changed_;  // the node is stopping, or an operation has ended
  std::mutex mutex_;
  std::set<std::string> written_backends_;  // by mutex_
  net::WorkerScope scope_;
};

}  // namespace kraken::backup
