#include "http/admission.h"

#include <algorithm>
#include <array>

#include "config/host.h"
#include "http/forwarded.h"
#include "src/net/certificates.h"

namespace kraken::http {
namespace {

constexpr std::string_view kRegistry = "/v2/";
constexpr std::string_view kCatalog = "/catalog/";  // changes tags, as the registry API does
constexpr std::string_view kToken = "/token";       // changes nothing, and is asked by POST too
constexpr std::string_view kJoin = "/join";         // where agents get the certificate that they would have to show

/// For probes and new hosts, which do not have the CA.
bool is_served_without_tls(std::string_view path) {
  static constexpr std::array<std::string_view, 6> kPaths = {"/health", "/readiness", "/livez",
                                                             "/readyz", "/servingz",  "/install"};
  return std::ranges::find(kPaths, path) != kPaths.end();
}

/// Harbor and Distribution cannot present a client certificate.
bool is_notification(std::string_view path) {
  return path == "/registry/notifications" || path.starts_with("/preheat/");
}

bool needs_certificate(const RequestHead& head, Writers writers) {
  if (writers == Writers::kAnybody || head.method == Method::kGet || head.method == Method::kHead) return false;
  if (writers == Writers::kCertifiedBesidesRegistry &&
      (head.path.starts_with(kRegistry) || head.path.starts_with(kCatalog) || is_notification(head.path) ||
       is_team_path(head.path)))
    return false;
  return head.remote_address != "127.0.0.1" || is_proxied(head.headers);
}

}  // namespace

bool is_team_path(std::string_view path) {
  return path.starts_with("/rights") || path == "/repository" || path == "/deleted" || path == "/preheat";
}

Result<> admit(const RequestHead& head, const Way& way, const Security& security) {
  if (security.certificates == nullptr) return {};
  if (!way.is_secure) {
    if (security.certificates->takes_plain() || config::is_loopback(head.remote_address) ||
        is_served_without_tls(head.path) || security.plain_from.has({}, head.remote_address))
      return {};
    return fail(Code::kInvalidArgument, "this port speaks TLS: use https://{}", head.headers.first("Host"));
  }
  if (head.path == kJoin || (security.guard != nullptr && head.path == kToken)) return {};
  if (way.is_certified || !needs_certificate(head, security.writers)) return {};
  return fail(Code::kDenied, "this request requires a valid client certificate signed by a CA in the server's tls.cas");
}

}  // namespace kraken::http
