#pragma once
// What a node contacts outside its cluster: its backends, and the client that remotes and webhooks also use.

#include <memory>

#include "src/node/replication/conflicts.h"
#include "src/node/runtime.h"
#include "storage/backend/backends.h"
#include "storage/backend/health_probe.h"
#include "storage/backend/upstream_watch.h"

namespace kraken::node {

struct ExternalServices {
  explicit ExternalServices(Runtime& runtime);

  std::unique_ptr<http::Client> client;
  std::unique_ptr<backend::Backends> backends;  // Even an empty one can get a mirror by a reload.
  std::unique_ptr<backend::HealthProbe> backend_health;
  std::unique_ptr<backend::UpstreamWatch> upstreams;
  remotes::Conflicts conflicts;
};

}  // namespace kraken::node
