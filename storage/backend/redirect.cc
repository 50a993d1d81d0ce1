#include "storage/backend/redirect.h"

#include <algorithm>

#include "http/url.h"
#include "storage/backend/egress_policy.h"

namespace kraken::backend {
namespace {

constexpr int kHopsMax = 5;
constexpr std::size_t kDroppedBytesMax = 64 << 10;  // of a redirect's own words

}  // namespace

bool is_redirect(const http::ClientResponse& answer) {
  constexpr int kStatuses[] = {301, 302, 303, 307, 308};
  return std::ranges::find(kStatuses, answer.status) != std::end(kStatuses);
}

net::Task<http::ClientResponse> follow(http::Client& client, http::ClientRequest request, http::ClientResponse answer,
                                       Elsewhere elsewhere) {
  const std::string first = request.host;
  for (int hops = 0; is_redirect(answer); ++hops) {
    if (hops == kHopsMax) co_return fail(Code::kProtocol, "too many redirects from {}", first);
    const http::Url at{.scheme = request.tls == nullptr ? "http" : "https",
                       .host = request.host,
                       .port = request.port,
                       .target = request.target};
    // What it says unsaid: an address may be as good as a password.
    auto next = http::resolve(at, answer.headers.first("Location"));
    if (!next || !answer.headers.has("Location"))
      co_return fail(Code::kProtocol, "{} redirected without a valid Location header", at.host);
    if (at.scheme == "https" && next->scheme != "https")
      co_return fail(Code::kDenied, "{} redirected from https to http, which is not allowed", at.host);
    if (next->host != at.host || next->port != at.port || next->scheme != at.scheme) {
      request.headers.remove("Authorization");
      request.tls = next->scheme == "https" ? elsewhere.tls : nullptr;
      KR_CO_TRY(request.address, co_await address_outside(first, next->host, request.dial_timeout, elsewhere.allowed));
    }
    request.host = std::move(next->host);
    request.port = next->port;
    request.target = std::move(next->target);
    // So that its connection is kept. Whether that works does not matter.
    const auto dropped = co_await answer.read_all(kDroppedBytesMax);
    static_cast<void>(dropped);
    KR_CO_TRY(answer, co_await client.send(request));
  }
  co_return std::move(answer);
}

}  // namespace kraken::backend
