#pragma once
// What a port wants of a connection and of who asks on it, before anything is looked up. Threads: any.

#include <cstdint>
#include <memory>
#include <string>

#include "config/host_list.h"
#include "http/headers.h"
#include "src/base/error.h"

namespace kraken::net {
class Certificates;
}

namespace kraken::http {

class Guard;

/// Who may change something over TLS. Stock's rule, which its ports keep: whoever shows a certificate that is good, and
/// 127.0.0.1.
enum class Writers : std::uint8_t {
  kAnybody,
  kCertified,                 // stock's rule
  kCertifiedBesidesRegistry,  // the same on all paths but /v2/
};

struct Security {
  std::shared_ptr<const net::Certificates> certificates = nullptr;  // null: plain alone
  Writers writers = Writers::kAnybody;
  std::shared_ptr<Guard> guard = nullptr;  // null: nobody is asked who he is
  config::HostList plain_from = {};        // may use plain HTTP, like loopback
  /// Unless null, hears of client certificates that could not be verified.
  std::function<void(const std::string& address, std::string_view error)> rejected = nullptr;
};

/// How a connection came.
struct Way {
  bool is_secure = false;         // over TLS
  bool is_certified = false;      // from one who showed a certificate that is good
  std::string identity = {};      // what that one says, "kraken://<cluster>/<role>/<label>"
  bool by_trusted_proxy = false;  // which reported RequestHead::remote_address
};

/// kInvalidArgument: it came plain where TLS is wanted; kDenied: a certificate is missing. The detail is for the
/// client.
Result<> admit(const RequestHead& head, const Way& way, const Security& security);

/// Whether it is an administrative route that the registry ports also serve, if authentication is enabled.
bool is_team_path(std::string_view path);

}  // namespace kraken::http
