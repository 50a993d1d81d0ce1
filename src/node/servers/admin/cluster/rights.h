#pragma once
// The routes of `kraken user`, `group`, `grant` and `cert revoke`. A change is answered once all nodes apply it, or
// five seconds later. Threads: handlers run on any loop. What Deps points to outlives the server.

#include <functional>
#include <string>
#include <vector>

#include "http/router.h"
#include "src/node/access/gate.h"
#include "src/node/metadata/client.h"
#include "src/node/policy/live.h"

namespace kraken::health {
struct StatusDeps;
}

namespace kraken::admin {

struct RightsDeps {
  metadata::Client* metadata = nullptr;
  const policy::Live* policy = nullptr;
  access::Gate* gate = nullptr;  // null: nobody is asked who he is
  const health::StatusDeps* cluster = nullptr;
};

void add_rights_routes(http::Router& router, RightsDeps deps);

}  // namespace kraken::admin
