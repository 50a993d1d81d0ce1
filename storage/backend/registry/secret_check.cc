#include "storage/backend/registry/secret_check.h"

#include "storage/backend/http_service.h"

namespace kraken::backend {
namespace {

net::Task<SecretCheck::Outcome> outcome_of(net::Task<http::ClientResponse> sending) {
  KR_CO_TRY(auto response, co_await std::move(sending));
  KR_CO_CHECK(co_await discard_body(response));
  const int status = response.status == 206 ? 200 : response.status;
  if (status == 200 && response.headers.first("Content-Type").starts_with("text/html"))
    co_return fail(Code::kUnavailable, "it returned a web page");
  if (status != 200 && status / 100 != 4) co_return fail(Code::kUnavailable, "it returned HTTP {}", status);
  const bool is_known = status == 200 || status == 401 || status == 404 || status == 429;
  co_return SecretCheck::Outcome{is_known ? status : 403, response.headers.get("WWW-Authenticate").value_or("")};
}

}  // namespace

net::Task<SecretCheck::Outcome> SecretCheck::run(std::string repository, std::string object, std::string secret) {
  const http::Method method = object.starts_with("tags/") ? http::Method::kGet : http::Method::kHead;
  auto request = client_.request_for(method, fmt::format("{}{}/{}", client_.options().prefix, repository, object));
  request.headers = accepting_manifests();
  const auto outcome = co_await try_request(request, repository, secret);
  if (!outcome || method != http::Method::kHead || !refuses_head(outcome->status)) co_return outcome;
  replace_head(request);
  co_return co_await try_request(std::move(request), std::move(repository), std::move(secret));
}

net::Task<SecretCheck::Outcome> SecretCheck::try_request(http::ClientRequest request, std::string repository,
                                                         std::string secret) {
  KR_CO_TRY(Outcome outcome, co_await outcome_of(client_.send_as(request, secret)));
  if (!secret.empty() || outcome.status != 401) co_return outcome;
  const auto anonymous = co_await outcome_of(client_.send(request, repository));
  if (anonymous ? anonymous->status == 200 : anonymous.error().code == Code::kCancelled) co_return anonymous;
  outcome.is_certain = anonymous ? anonymous->status != 404 : anonymous.error().code == Code::kDenied;
  co_return outcome;
}

}  // namespace kraken::backend
