#pragma once
// The way to one endpoint: requests with events, what came of them, and how long it is left alone where it fails.
// Threads: one loop. The HTTP client outlives it.

#include <memory>
#include <span>
#include <string>

#include "http/client.h"
#include "src/node/replication/endpoints.h"
#include "src/node/replication/event.h"

namespace kraken::replication {

/// So that its metrics are served before its first event.
void add_counters(const Endpoint& endpoint);
/// It will never hear of an event. Any thread.
void count_dropped(const Endpoint& endpoint);

class EndpointClient {
 public:
  /// `retry`: how long it is left alone after a failure, until there are `threshold` of them in a row.
  EndpointClient(EndpointPtr endpoint, http::Client& client, Duration retry)
      : endpoint_(std::move(endpoint)), client_(&client), retry_(retry) {}

  const Endpoint& endpoint() const { return *endpoint_; }
  /// Takes the settings that the endpoint has now. Not while `send` runs.
  void follow(EndpointPtr endpoint);
  /// Tells it of these, in one request. Any answer but 2xx is kDenied: it has heard of none.
  net::Task<void> send(std::span<const Event> events, Sender sender);
  /// So much later it may be tried again.
  Duration failed(const Error& error);

 private:
  EndpointPtr endpoint_;
  http::Client* client_;
  Duration retry_;
  std::shared_ptr<const net::TlsClient> tls_;  // null: plain
  std::uint32_t failures_ = 0;                 // in a row
};

}  // namespace kraken::replication
