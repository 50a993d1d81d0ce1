#pragma once
// The route of `kraken apply` and `kraken export`. Threads: handlers run on any loop.

#include "http/router.h"
#include "src/node/access/gate.h"
#include "src/node/metadata/client.h"
#include "src/node/policy/live.h"

namespace kraken::health {
struct StatusDeps;
}

namespace kraken::admin {

/// All outlive the server.
struct PolicyDeps {
  metadata::Client& metadata;
  const policy::Live& policy;
  const access::Gate* gate;  // null without authentication
  const health::StatusDeps& cluster;
  const config::NodeConfig& config;
  net::FilePool& pool;
};

void add_policy_routes(http::Router& router, const PolicyDeps& deps);

}  // namespace kraken::admin
