#include "storage/backend/redirect.h"

#include <algorithm>

#include "http/url.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/http_service.h"

namespace kraken::backend {
namespace {

constexpr int kHopsMax = 5;

}  // namespace

bool is_redirect(const http::ClientResponse& answer) {
  constexpr int kStatuses[] = {301, 302, 303, 307, 308};
  return std::ranges::contains(kStatuses, answer.status);
}

http::Url url_of(const http::ClientRequest& request) {
  return {request.tls == nullptr ? "http" : "https", request.host, request.port, request.target};
}

net::Task<void> retarget(const http::Client& client, std::string from, http::ClientRequest& request, http::Url to,
                         Elsewhere elsewhere) {
  const http::Url at = url_of(request);
  if (at.scheme == "https" && to.scheme != "https")
    co_return fail(Code::kDenied, "{} redirected from https to http, which is not allowed", at.host);
  request.target = to.target;
  if (to.host == at.host && to.port == at.port && to.scheme == at.scheme) co_return Result<>();
  request.headers.remove("Authorization");
  request.host = to.host;
  request.port = to.port;
  request.tls = to.scheme == "https" ? elsewhere.tls : nullptr;
  co_return co_await restrict_egress(client, std::move(from), request, elsewhere.allowed);
}

net::Task<http::ClientResponse> follow(http::Client& client, http::ClientRequest& request, http::ClientResponse answer,
                                       Elsewhere elsewhere) {
  const std::string first = request.host;
  for (int hops = 0; is_redirect(answer); ++hops) {
    if (hops == kHopsMax) co_return fail(Code::kProtocol, "too many redirects from {}", first);
    // The error omits the URL, which may be signed.
    auto next = http::resolve(url_of(request), answer.headers.first("Location"));
    if (!next || !answer.headers.has("Location"))
      co_return fail(Code::kProtocol, "{} redirected without a valid Location header", request.host);
    KR_CO_CHECK(co_await retarget(client, first, request, *std::move(next), elsewhere));
    KR_CO_CHECK(co_await discard_body(answer));
    KR_CO_TRY(answer, co_await send_with_retries(client, request));
  }
  co_return std::move(answer);
}

}  // namespace kraken::backend
