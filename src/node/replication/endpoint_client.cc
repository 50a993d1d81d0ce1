#include "src/node/replication/endpoint_client.h"

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/tls.h"
#include "storage/backend/http_service.h"
#include "storage/backend/tls_clients.h"

namespace kraken::remotes {
namespace {

metrics::Counter* count_of(const Endpoint& endpoint, const char* result) {
  return &metrics::counter("kraken_notifications_total", "Webhook events, by endpoint and result",
                           {{"endpoint", endpoint.settings.name}, {"result", result}});
}

}  // namespace

EndpointClient::EndpointClient(const Endpoint& endpoint, http::Client& client, Duration retry)
    : endpoint_(&endpoint),
      client_(&client),
      retry_(retry),
      told_(count_of(endpoint, "told")),
      again_(count_of(endpoint, "again")),
      dropped_(count_of(endpoint, "dropped")) {}

Result<EndpointClient> EndpointClient::make(const Endpoint& endpoint, http::Client& client, Duration retry) {
  EndpointClient made(endpoint, client, retry);
  KR_TRY(made.url_, http::parse_url(endpoint.settings.url));
  return made;
}

net::Task<void> EndpointClient::send(std::span<const Event> events, Sender sender) {
  if (url_.scheme == "https" && tls_ == nullptr) {  // here, so that a missing file is reported and retried
    KR_CO_TRY(auto clients, backend::tls_clients(endpoint_->settings.tls, {}));
    tls_ = std::move(clients.own);
  }
  http::ClientRequest request;
  request.method = http::Method::kPost;
  request.host = url_.host;
  request.port = url_.port;
  request.tls = tls_;
  request.target = url_.target;
  request.headers.set("Content-Type", std::string(kEventsMediaType));
  for (const auto& [name, value] : endpoint_->settings.headers) request.headers.set(name, value);
  request.body = envelope_of(events, sender);
  request.timeout = endpoint_->settings.timeout;
  KR_CO_TRY(auto answer, co_await client_->send(std::move(request)));
  // Only the status counts.
  [[maybe_unused]] const auto read =
      co_await net::with_deadline(std::chrono::milliseconds(200), backend::discard_body(answer));
  if (answer.status < 200 || answer.status >= 300)
    co_return fail(Code::kDenied, "the server returned HTTP {}", answer.status);
  if (std::exchange(failures_, 0) > 0)
    log::info("notifications.endpoint_works", "endpoint={}", endpoint_->settings.name);
  told_->add(static_cast<double>(events.size()));
  co_return Result<>();
}

Duration EndpointClient::failed(const Error& error) {
  if (failures_++ == 0)
    log::warn("notifications.endpoint_fails", "endpoint={} error=\"{}\" what=\"undelivered events stay queued\"",
              endpoint_->settings.name, error.detail);
  again_->add();
  return failures_ < endpoint_->settings.threshold ? retry_ : endpoint_->settings.backoff;
}

}  // namespace kraken::remotes
