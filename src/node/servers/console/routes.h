#pragma once
// The web console's routes; docs/reference/http-api.md lists them. All are read-only.
// Threads: handlers run on any loop. What Deps points to outlives the server.

#include <cstdint>
#include <functional>
#include <string>

#include "src/node/health/status.h"
#include "src/node/servers/console/image.h"
#include "src/node/servers/console/rates.h"

namespace kraken::console {

struct Deps {
  health::StatusDeps status;
  ImageSources images;
  const RateHistory* rates = nullptr;
  std::uint16_t registry_port = 0;
  std::function<bool(const http::RequestHead&)> administers_any = nullptr;  // some repository
};

void add_routes(http::Router& router, Deps deps);

}  // namespace kraken::console
