#include "http/client_outcomes.h"

#include <nlohmann/json.hpp>

#include "src/base/json.h"

namespace kraken::http {
namespace {

metrics::Counter& client_requests(const char* operation, const char* result) {
  return metrics::counter("kraken_client_requests_total",
                          "Clients' pull and push requests; `failed` counts only failures on the server's side",
                          {{"operation", operation}, {"result", result}});
}

/// The message of an OCI error, or the first line of any other text.
std::string error_message(const std::string& body) {
  static const nlohmann::json::json_pointer kMessage("/errors/0/message");
  const auto json = json_or_null(body);
  if (json.contains(kMessage) && json.at(kMessage).is_string()) return json.at(kMessage);
  return body.substr(0, body.find('\n'));
}

bool is_server_failure(int status, const RequestEnd& end, bool follows_uber) {
  if (end.client_failed) return false;
  if (status == 429) return end.was_authorized;  // otherwise it throttles wrong passwords
  if (status == 500) return !follows_uber;       // those routes also respond so to invalid input
  return status > 501 || end.was_aborted;
}

}  // namespace

ClientOutcomes::Operation::Operation(const char* name)
    : ok(client_requests(name, "ok")),
      failed(client_requests(name, "failed")),
      client_error(client_requests(name, "client_error")) {}

void ClientOutcomes::record(const http::Operation& request, int status, const RequestEnd& end) {
  const Route& route = request.route;
  const bool is_registry = route.api == Api::kOci || route.action == Action::kLogIn;
  const bool has_repository = route.need.who == Need::Who::kRight;
  const bool is_push = has_repository && route.need.verb > Verb::kPull;
  const bool checks_blob = route.action == Action::kReadBlob && request.method == Method::kHead;
  const bool has_failed = is_server_failure(status, end, route.api == Api::kUber && (is_push || checks_blob));
  // A ping or a token request can fail a pull, but its success proves nothing.
  if (!has_repository && !(is_registry && has_failed)) return;
  // A list that only an upstream can complete fails while every pull works.
  if (has_repository && route.need.verb == Verb::kList) return;
  if (status < 300 && (route.action == Action::kReadBlob || route.action == Action::kReadManifest))
    pulled_bytes_.add(static_cast<double>(end.body_bytes));
  Operation& operation = is_push ? pushes_ : pulls_;
  if (has_failed) {
    operation.failed.add();
    operation.window.failed(status < 400 ? "response aborted: " + end.error
                                         : fmt::format("HTTP {}: {}", status, error_message(end.error)));
  } else if (status >= 400 || end.client_failed) {
    operation.client_error.add();
    const bool is_mirrored = request.mirror != http::Operation::Mirror::kNone || !request.registry.empty();
    if (is_mirrored && route.action == Action::kReadManifest && (status == 403 || status == 404)) passed_on_.add();
  } else {
    operation.ok.add();
    operation.window.succeeded();
  }
}

}  // namespace kraken::http
