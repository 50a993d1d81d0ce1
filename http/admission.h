#pragma once
// The first rule of every server: what a port requires of the connection. Threads: any.

#include <memory>
#include <string>

#include "config/host_list.h"
#include "http/rules.h"
#include "src/base/error.h"

namespace kraken::net {
class Certificates;
}

namespace kraken::http {

struct Security {
  std::shared_ptr<const net::Certificates> certificates = nullptr;  // null: plain alone
  /// Uber Kraken's rule for its API: over TLS, only 127.0.0.1 may write without a client certificate.
  bool certifies_writers = false;
  Rules rules = {};
  config::HostList plain_from = {};  // may use plain HTTP, like loopback
  /// Unless null, hears of client certificates that could not be verified.
  std::function<void(const std::string& address, std::string_view error)> rejected = nullptr;
  bool finds_accounts = false;  // for Way::account, of connections from loopback and `plain_from`
};

/// Whether Security::certifies_writers applies to the route.
bool needs_client_certificate(const Route& route);

/// kInvalidArgument: it came plain where TLS is wanted; kDenied: a certificate is missing. The detail is for the
/// client.
Result<> admit(const Operation& operation, const Security& security);

}  // namespace kraken::http
