#pragma once
// Jobs over HTTP (docs/reference/http-api.md). Threads: any loop. What is passed outlives the server.

#include "http/router.h"
#include "src/node/jobs/scheduler.h"

namespace kraken::jobs {

/// Jobs that span the cluster, and so keep their own state.
class ClusterJobs {
 public:
  virtual ~ClusterJobs() = default;
  virtual net::Task<std::vector<Record>> records() = 0;
  virtual net::Task<> cancel(std::string id) = 0;
};

/// The kind of job that its repository's administrators may follow and cancel.
inline constexpr const char* kRepositoryRemoval = "repo-rm";
inline constexpr const char* kFreeing = "gc-free";
inline constexpr const char* kRetention = "retention";

struct Deps {
  Runner& runner;
  Scheduler& scheduler;
  ClusterJobs& cluster_jobs;
};

void add_routes(http::Router& router, Deps deps);

/// Starts `job` and responds with its output. With ?job=ID it outlives the connection.
net::Task<> serve(http::Exchange& exchange, Runner& runner, Record record, Job job);

}  // namespace kraken::jobs
