#pragma once
// The way to one endpoint: requests with events, what came of them, and how long it is left alone where it fails.
// Threads: one loop, `dropped` any. What is passed to `make` outlives it.

#include <memory>
#include <span>
#include <string>

#include "http/client.h"
#include "http/url.h"
#include "src/base/metrics.h"
#include "src/node/replication/endpoints.h"
#include "src/node/replication/event.h"

namespace kraken::remotes {

class EndpointClient {
 public:
  /// `retry`: how long it is left alone after a failure, until there are `threshold` of them in a row. An error: its
  /// URL leads nowhere.
  static Result<EndpointClient> make(const Endpoint& endpoint, http::Client& client, Duration retry);

  const Endpoint& endpoint() const { return *endpoint_; }
  /// Tells it of these, in one request. Any answer but 2xx is kDenied: it has heard of none.
  net::Task<void> send(std::span<const Event> events, Sender sender);
  /// So much later it may be tried again.
  Duration failed(const Error& error);
  /// It will never hear of an event.
  void dropped() { dropped_->add(); }

 private:
  EndpointClient(const Endpoint& endpoint, http::Client& client, Duration retry);

  const Endpoint* endpoint_;
  http::Client* client_;
  Duration retry_;
  http::Url url_;
  std::shared_ptr<const net::TlsClient> tls_;  // null: plain
  std::uint32_t failures_ = 0;                 // in a row
  metrics::Counter* told_;
  metrics::Counter* again_;
  metrics::Counter* dropped_;
};

}  // namespace kraken::remotes
