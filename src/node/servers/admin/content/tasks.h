#pragma once
// What waits to be done, and what backends lack. Any node answers for the cluster.
// Threads: handlers run on any loop. What Deps points to outlives the server.

#include <functional>
#include <string>

#include "http/router.h"
#include "src/node/jobs/runner.h"
#include "src/node/metadata/client.h"

namespace kraken::upkeep {
class BackendRepair;
}

namespace kraken::admin {

struct TaskDeps {
  metadata::Client* metadata = nullptr;
  /// The backend that a task of write-back is for; empty: none. Empty function: there are no backends.
  std::function<std::string(const metadata::state::TaskRow&)> backend_of = {};
  upkeep::BackendRepair* repair = nullptr;
  jobs::Runner* runner = nullptr;
};

void add_task_routes(http::Router& router, TaskDeps deps);

}  // namespace kraken::admin
