#include "http/forwarded.h"

#include <algorithm>

#include "config/host.h"
#include "src/net/dial.h"

namespace kraken::http {

bool is_proxied(const Headers& headers) {
  return headers.has("X-Forwarded-For") || headers.has("X-Real-IP") || headers.has("Forwarded");
}

std::optional<std::string> forwarded_client(const Headers& headers, const std::string& peer,
                                            const config::HostList& proxies) {
  std::string hops = headers.get("X-Forwarded-For").value_or("");
  std::erase_if(hops, [](char c) { return c == ' ' || c == '\t'; });
  std::optional<std::string> client;
  while (!hops.empty() && proxies.has({}, client.value_or(peer))) {
    const auto comma = hops.rfind(',');
    std::string hop = hops.substr(comma + 1);
    hops.resize(comma == std::string::npos ? 0 : comma);
    if (!config::is_address(hop)) hop = net::parse_host_port(hop).value_or(net::HostPort{}).host;
    if (!config::is_address(hop)) return std::nullopt;
    client = config::plain_host(hop);
    if (constexpr std::string_view kMapped = "::ffff:"; client->starts_with(kMapped) && client->contains('.'))
      client->erase(0, kMapped.size());
  }
  return client;
}

std::string last_forwarded(const Headers& headers, std::string_view name) {
  const std::string values = headers.get(name).value_or("");
  return values.substr(values.find_last_of(", \t") + 1);
}

std::string client_url(const Operation& request, std::string_view path) {
  return fmt::format("{}://{}{}", request.way.is_secure ? "https" : "http", request.headers.first("Host"), path);
}

}  // namespace kraken::http
