#pragma once
// What the agents fetch and give, for the page that draws it (docs/design/swarm.md).
//
//   GET /swarm/look              {"agents": how many run, "unanswered": [why], "hosts": [{"name", ...}]}, a host being
//                                an agent's answer to GET /x/swarm
//   GET /swarm/look?scope=node   the same of the agents that this node has heard of
//
// A node asks 64 of its agents at most, and only while somebody looks. Threads: any loop.

#include <memory>

#include "http/exchange.h"
#include "src/admin/status.h"

namespace kraken::admin {

net::Task<void> answer_swarm_look(http::Exchange& exchange, std::shared_ptr<const StatusDeps> deps);

}  // namespace kraken::admin
