#include "src/node/replication/endpoint_client.h"

#include "http/url.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/net/deadline.h"
#include "src/net/tls.h"
#include "storage/backend/http_service.h"
#include "storage/backend/tls_clients.h"

namespace kraken::replication {
namespace {

metrics::Counter* count_of(const Endpoint& endpoint, const char* result) {
  return &metrics::counter("kraken_notifications_total", "Webhook events, by endpoint and result",
                           {{"endpoint", endpoint.settings.name}, {"result", result}});
}

}  // namespace

void add_counters(const Endpoint& endpoint) {
  for (const char* result : {"told", "again", "dropped"}) count_of(endpoint, result);
}

void count_dropped(const Endpoint& endpoint) { count_of(endpoint, "dropped")->add(); }

void EndpointClient::follow(EndpointPtr endpoint) {
  if (*endpoint != *endpoint_) *this = EndpointClient(std::move(endpoint), *client_, retry_);
}

net::Task<void> EndpointClient::send(std::span<const Event> events, Sender sender) {
  if (!endpoint_->problem.empty()) co_return fail(Code::kUnavailable, "{}", endpoint_->problem);
  const auto url = http::parse_url(endpoint_->settings.url);
  if (!url) co_return fail(Code::kInvalidArgument, "its URL is invalid");  // The parser's error would repeat a secret.
  if (url->scheme == "https" && tls_ == nullptr) {  // here, so that a missing file is reported and retried
    KR_CO_TRY(auto clients, backend::tls_clients(endpoint_->settings.tls, {}));
    tls_ = std::move(clients.own);
  }
  http::ClientRequest request;
  request.method = http::Method::kPost;
  request.host = url->host;
  request.port = url->port;
  request.tls = tls_;
  request.target = url->target;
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
  count_of(*endpoint_, "told")->add(static_cast<double>(events.size()));
  co_return Result<>();
}

Duration EndpointClient::failed(const Error& error) {
  if (failures_++ == 0)
    log::warn("notifications.endpoint_fails", "endpoint={} error=\"{}\" what=\"undelivered events stay queued\"",
              endpoint_->settings.name, error.detail);
  count_of(*endpoint_, "again")->add();
  return failures_ < endpoint_->settings.threshold ? retry_ : endpoint_->settings.backoff;
}

}  // namespace kraken::replication
