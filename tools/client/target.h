#pragma once
// The server that a command talks to, and its refusals as errors. Threads: pure functions.

#include "src/base/error.h"

namespace kraken::client {

inline constexpr std::uint16_t kHttpsPort = 443;

/// What the user wrote before a host.
enum class Scheme : std::uint8_t { kAny, kHttp, kHttps };

/// "", "http://" or "https://".
std::string_view prefix_of(Scheme scheme);
/// Removes it from `address`.
Scheme take_scheme(std::string_view& address);

struct Target {
  std::string host;
  std::uint16_t port = 0;
  Scheme scheme = Scheme::kAny;

  /// Whether a server that refuses TLS is asked without it: only on loopback, and only if no scheme was written.
  bool may_fall_back() const;
  /// Whether a handshake that asked for the nodes' shared name may have failed at a load balancer, which knows only
  /// the host's.
  bool may_be_balancer(const Error& error) const;
  /// Adds the remedy to the error of a server that refused TLS.
  Error explain(Error error) const;
};

/// "host", "host:port" or "http://host:port"; the default port where none is given.
Result<Target> parse_target(std::string_view text, std::uint16_t default_port);

/// With the message of an OCI error body, or else the body, and a remedy if there is one.
Error error_of(int status, std::string_view body, std::string_view what);

/// For a response that no node's admin port gives.
Error not_a_node(Code code = Code::kProtocol);

}  // namespace kraken::client
