#pragma once
// Tells the other nodes what a backend has refused, so that the whole cluster pauses. A node that misses a notice
// learns the same from its own next request. Threads: any.

#include "http/client.h"
#include "http/router.h"
#include "src/core/ring/current.h"
#include "src/net/scope.h"
#include "storage/backend/pauses.h"

namespace kraken::node {

/// Takes the other nodes' notices.
void add_pauses_route(http::Router& router, const backend::Pauses& pauses);

class PauseRelay {
 public:
  /// The references outlive it. `addresses` are those of the router with that route.
  PauseRelay(backend::Pauses pauses, http::Client& client, const ring::CurrentRing& ring, std::string self,
             ring::Addresses addresses, net::Executor loop);
  const backend::Pauses& pauses() const { return pauses_; }
  /// Not on a loop.
  void stop();

 private:
  void publish(const backend::Pauses::Notice& notice);
  net::Task<void> send(std::string label, std::string body);

  const backend::Pauses pauses_;
  http::Client& client_;
  const ring::CurrentRing& ring_;
  const std::string self_;
  const ring::Addresses addresses_;
  net::Scope scope_;
};

}  // namespace kraken::node
