#include "tools/client/proxies.h"

#include "config/host.h"
#include "http/proxy.h"
#include "src/net/deadline.h"
#include "src/net/dial.h"
#include "src/net/loop.h"

namespace kraken::client {

bool needs_proxy(const Target& server) {
  constexpr Duration kDirectTimeout = std::chrono::seconds(2);
  const auto proxies = http::Proxies::system();
  const auto applies = [&](bool is_https) {
    const auto route = proxies->route(is_https, server.host, server.port);
    return !route || route->has_value();  // The request reports an invalid variable.
  };
  if (!applies(true) && !applies(false)) return false;
  if (server.port == kHttpsPort) return true;
  // The deadline also covers the name's lookup, which may get no response where only the proxy resolves names.
  net::Loop loop("direct");
  auto dialling = net::with_deadline(kDirectTimeout, net::dial(server.host, server.port, kDirectTimeout));
  return !net::block_on(loop.executor(), std::move(dialling));
}

http::ClientLimits limits_for(const Target& server) {
  const auto proxies = std::make_shared<http::Proxies>(*http::Proxies::system());
  if (!needs_proxy(server)) proxies->exempt(config::host_with_port(server.host, server.port));
  return {.proxies = proxies};
}

}  // namespace kraken::client
