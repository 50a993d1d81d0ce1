#include "http/browsers.h"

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

bool is_from_other_site(const Operation& operation, const std::function<bool(const Route&)>& is_page) {
  const Headers& headers = operation.headers;
  if (const auto origin = headers.get("Origin"); origin && !is_own_origin(*origin, headers.first("Host"))) return true;
  const std::string_view site = headers.first("Sec-Fetch-Site");
  // Over plain HTTP, a browser sends neither header with a GET, except to localhost. One GET changes something.
  if (site.empty())
    return operation.is_read() && operation.route.action == Action::kPrefetch &&
           headers.first("User-Agent").starts_with("Mozilla/");
  if (site != "cross-site" && site != "same-site") return false;
  return !(operation.is_read() && headers.first("Sec-Fetch-Mode") == "navigate" && is_page && is_page(operation.route));
}

/// A page whose name resolves to this host counts as the same origin (DNS rebinding). Only its name gives it away.
bool needs_own_name(const Operation& operation, const OwnNamePolicy& policy) {
  return operation.route.need != Need::nothing() && !operation.way.is_certified && policy.goes_by_address(operation) &&
         !policy.trusted_proxies.has({}, operation.way.peer);
}

net::Task<Refusal> refuse_other_site(Operation&) {
  co_return fail(Code::kDenied,
                 "cross-site requests are not allowed; a reverse proxy must pass on the Host header, or be in "
                 "http.trusted_proxies and send X-Forwarded-Host");
}

net::Task<Refusal> refuse_foreign_name(Operation& operation) {
  constexpr std::size_t kShownBytesMax = 80;
  co_return fail(
      Code::kDenied,
      "\"{}\" is not a name of this server; use its address, or list the name in registry.names on the nodes",
      printable(operation.headers.first("Host").substr(0, kShownBytesMax)));
}

}  // namespace

Rule cross_site_rule(std::function<bool(const Route&)> is_page) {
  return {[is_page = std::move(is_page)](const Operation& operation) { return is_from_other_site(operation, is_page); },
          refuse_other_site};
}

Rule own_name_rule(OwnNamePolicy policy) {
  return {[policy = std::move(policy)](const Operation& operation) {
            return needs_own_name(operation, policy) && !policy.names.has(operation.headers.first("Host"));
          },
          refuse_foreign_name};
}

}  // namespace kraken::http
