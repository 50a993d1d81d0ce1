#pragma once
// What waits to be done, and what backends lack. Any node answers for the cluster.
//
//   GET  /tasks[?limit=100]             the oldest tasks of the log, and how many there are of each kind:
//     {"tasks": [{"id", "shard", "kind", "repository", "tag", "digest", "target", "backend", "age_s", "failures",
//     "error"}],
//      "kinds": {"write_back_tag": 3}, "more": false}
//   POST /repair/backends[?dry_run=1]   compares what backends have with what they should have; 409 while that runs
//   GET  /repair/backends               {"job", "running", "blobs", "blobs_lost", "tags", "tags_missing", "error"}
//
// Threads: handlers run on any loop. What Deps points to outlives the server.

#include <functional>
#include <string>

#include "http/router.h"
#include "src/jobs/runner.h"
#include "src/metadata/client.h"

namespace kraken::tasks {
class BackendRepair;
}

namespace kraken::admin {

struct TaskDeps {
  metadata::Client* metadata = nullptr;
  /// The backend that a task of write-back is for; empty: none. Empty function: there are no backends.
  std::function<std::string(const metadata::state::TaskRow&)> backend_of = {};
  tasks::BackendRepair* repair = nullptr;  // null: there are no backends
  jobs::Runner* runner = nullptr;
};

void add_task_routes(http::Router& router, TaskDeps deps);

}  // namespace kraken::admin
