#pragma once
// Tells the other nodes what a backend has refused, so that the whole cluster pauses. A node that misses a notice
// learns the same from its own next request. Threads: any.

#include "http/router.h"
#include "src/net/scope.h"
#include "src/node/peers/nodes.h"
#include "storage/backend/pauses.h"

namespace kraken::peers {

/// Takes the other nodes' notices.
void add_pauses_route(http::Router& router, const backend::Pauses& pauses);

class PauseRelay {
 public:
  /// `nodes` outlives it.
  PauseRelay(backend::Pauses pauses, const Nodes& nodes, net::Executor loop);
  const backend::Pauses& pauses() const { return pauses_; }
  /// Not on a loop.
  void stop();

 private:
  void publish(const backend::Pauses::Notice& notice);
  net::Task<void> send(std::string label, backend::Pauses::Notice notice);

  const backend::Pauses pauses_;
  const Nodes& nodes_;
  net::Scope scope_;
};

}  // namespace kraken::peers
