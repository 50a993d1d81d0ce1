#pragma once
// The Download of a session. Internal to src/p2p. Threads: the scheduler's loop.

#include "src/p2p/node_fetcher.h"
#include "src/p2p/planner.h"

namespace kraken::p2p {

std::shared_ptr<Download> add_reader(net::Executor loop, Planner& planner, NodeFetcher& fetcher, SessionPtr session);

}  // namespace kraken::p2p
