#include "http/browsers.h"

#include <memory>

#include "http/errors.h"
#include "src/base/printable.h"

namespace kraken::http {
namespace {

bool is_own_origin(std::string_view origin, std::string_view host) {
  const bool is_https = origin.starts_with("https://");
  if (!is_https && !origin.starts_with("http://")) return false;
  const auto without_default_port = [port = std::string_view(is_https ? ":443" : ":80")](std::string_view authority) {
    return authority.ends_with(port) ? authority.substr(0, authority.size() - port.size()) : authority;
  };
  return equal_ignoring_case(without_default_port(origin.substr(origin.find('/') + 2)), without_default_port(host));
}

bool is_from_other_site(const Operation& operation, const BrowserPolicy& policy) {
  const Headers& headers = operation.headers;
  if (const auto origin = headers.get("Origin"); origin && !is_own_origin(*origin, headers.first("Host"))) return true;
  const std::string_view site = headers.first("Sec-Fetch-Site");
  // Over plain HTTP, a browser sends neither header with a GET, except to localhost. One GET changes something.
  if (site.empty())
    return operation.is_read() && operation.route.action == Action::kPrefetch &&
           headers.first("User-Agent").starts_with("Mozilla/");
  if (site != "cross-site" && site != "same-site") return false;
  return !(operation.is_read() && headers.first("Sec-Fetch-Mode") == "navigate" && policy.is_page &&
           policy.is_page(operation.route));
}

/// A page whose name resolves to this host counts as the same origin (DNS rebinding). Only its name gives it away.
bool needs_own_name(const Operation& operation, const BrowserPolicy& policy) {
  return operation.route.need != Need::nothing() && !operation.way.is_certified && policy.goes_by_address(operation) &&
         !policy.trusted_proxies.has({}, operation.way.peer);
}

net::Task<Refusal> refuse_browser(Result<> checked) {
  KR_CO_CHECK(checked);
  co_return std::nullopt;
}

}  // namespace

Result<> check_browser(const Operation& operation, const BrowserPolicy& policy) {
  constexpr std::size_t kShownBytesMax = 80;
  if (is_from_other_site(operation, policy))
    return fail(Code::kDenied,
                "cross-site requests are not allowed; a reverse proxy must pass on the Host header, or be in "
                "http.trusted_proxies and send X-Forwarded-Host");
  const std::string_view host = operation.headers.first("Host");
  if (!needs_own_name(operation, policy) || policy.names.has(host)) return {};
  return fail(Code::kDenied,
              "\"{}\" is not a name of this server; use its address, or list the name in registry.names on the nodes",
              printable(host.substr(0, kShownBytesMax)));
}

Rule browser_rule(BrowserPolicy policy) {
  const auto shared = std::make_shared<const BrowserPolicy>(std::move(policy));
  return {[shared](const Operation& operation) { return !check_browser(operation, *shared); },
          [shared](Operation& operation) { return refuse_browser(check_browser(operation, *shared)); }};
}

}  // namespace kraken::http
