#include "http/admission.h"

#include "config/host.h"
#include "http/forwarded.h"
#include "src/net/certificates.h"

namespace kraken::http {

bool needs_client_certificate(const Route& route) {
  const bool gets_credentials = route.action == Action::kLogIn || route.action == Action::kEnroll;
  return route.api == Api::kUber && !gets_credentials && route.action != Action::kReject;
}

Result<> admit(const Operation& operation, const Security& security) {
  const Way& way = operation.way;
  const Route& route = operation.route;
  if (security.certificates == nullptr) return {};
  if (!way.has_tls && (security.certificates->takes_plain() || config::is_loopback(way.peer) ||
                       route.action == Action::kProbe || security.plain_from.has({}, way.peer)))
    return {};
  if (!way.is_secure)
    return fail(Code::kInvalidArgument, "this port speaks TLS: use https://{}", operation.headers.first("Host"));
  if (way.is_certified || !security.certifies_writers || operation.is_read() || !needs_client_certificate(route) ||
      (way.peer == "127.0.0.1" && !is_proxied(operation.headers)))
    return {};
  return fail(Code::kDenied, "this request requires a valid client certificate signed by a CA in the server's tls.cas");
}

}  // namespace kraken::http
