#pragma once
// Forward proxies for traffic that leaves the cluster, from HTTPS_PROXY, HTTP_PROXY and NO_PROXY as Go reads them.
// Loopback and link-local hosts are always dialled directly. Threads: any; constant once shared.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "config/host_list.h"
#include "config/tree.h"

namespace kraken::http {

struct Proxy {
  std::string host;
  std::uint16_t port = 0;
  std::string authorization;  // the value of Proxy-Authorization, or empty
};

class Proxies {
 public:
  explicit Proxies(const config::Environment& environment);
  /// From this process's environment.
  static std::shared_ptr<const Proxies> system();

  /// None: dial directly. kDenied: the variable is invalid, and the request must not bypass it.
  Result<std::optional<Proxy>> route(bool is_https, std::string_view host, std::uint16_t port) const;
  /// Adds an entry to NO_PROXY.
  void exempt(std::string entry);

 private:
  /// An entry of NO_PROXY.
  struct Exemption {
    config::HostList hosts = {};
    std::string suffix = {};  // of further names
    std::uint16_t port = 0;   // 0: any
  };

  Result<std::optional<Proxy>> http_;
  Result<std::optional<Proxy>> https_;
  std::vector<Exemption> exemptions_;
};

}  // namespace kraken::http
