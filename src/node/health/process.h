#pragma once
// What every process answers about itself, whatever its roles: /livez (the loops turn), /readyz and stock's /readiness
// (it can do its work), /health (the same as /livez, under stock's name), /metrics (Prometheus' text format).
// Threads: handlers run on any loop; the functions given must allow that.

#include <cstdint>
#include <functional>
#include <string>

#include "src/base/error.h"

namespace kraken::http {
class Router;
}

namespace kraken::health {

struct Health {
  std::function<Result<>()> live;   // unset: an answer is proof enough
  std::function<Result<>()> ready;  // unset: as live; the error's detail is the body of the 503
  std::function<std::string()> note = {};  // of a process that is ready: what it cannot do all the same, the second line of its answer; empty: nothing
  std::function<void()> measure = {};      // before each answer to /metrics: gauges of what is as it is, not counted
};

void add_process_routes(http::Router& router, Health health);

}  // namespace kraken::health
