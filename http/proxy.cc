#include "http/proxy.h"

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include "config/host.h"
#include "http/url.h"
#include "src/core/base64.h"
#include "src/net/dial.h"

namespace kraken::http {
namespace {

constexpr const char* kNeverProxied = "localhost 127.0.0.0/8 ::1 0.0.0.0 169.254.0.0/16 fe80::/10 ";

std::string either(const config::Environment& environment, const char* upper, const char* lower) {
  const std::string value = environment(upper).value_or("");
  return value.empty() ? environment(lower).value_or("") : value;
}

Result<std::optional<Proxy>> proxy_in(const config::Environment& environment, const char* upper, const char* lower) {
  std::string text = either(environment, upper, lower);
  if (text.empty()) return std::nullopt;
  const auto invalid = fail(Code::kDenied, "{} must have the form http://[user:password@]host:port", upper);
  if (text.starts_with("http://")) text.erase(0, std::string_view("http://").size());
  if (text.contains("://")) return invalid;
  std::string authorization;
  if (const std::size_t at = text.rfind('@'); at != std::string::npos) {
    const auto login = path_unescape(text.substr(0, at));
    if (!login) return invalid;
    authorization = "Basic " + base64(login->contains(':') ? *login : *login + ":");
    text.erase(0, at + 1);
  }
  const auto url = parse_url("http://" + text);
  if (!url) return invalid;
  return Proxy{url->host, url->port, authorization};
}

}  // namespace

Proxies::Proxies(const config::Environment& environment)
    : http_(proxy_in(environment, "HTTP_PROXY", "http_proxy")),
      https_(proxy_in(environment, "HTTPS_PROXY", "https_proxy")) {
  std::string list = kNeverProxied + either(environment, "NO_PROXY", "no_proxy");
  std::ranges::replace(list, ',', ' ');
  std::istringstream entries(list);
  for (std::string entry; entries >> entry;) exempt(entry);
}

std::shared_ptr<const Proxies> Proxies::system() {
  return std::make_shared<const Proxies>([](const std::string& name) {
    const char* const value = std::getenv(name.c_str());
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
  });
}

void Proxies::exempt(std::string entry) {
  Exemption exemption;
  if (const auto split = net::parse_host_port(entry)) {
    entry = split->host;
    exemption.port = split->port;
  }
  entry = config::plain_host(entry);
  if (entry == "*" || entry.starts_with("*.")) {
    exemption.suffix = entry.substr(1);
  } else if (entry.starts_with('.')) {
    exemption.suffix = entry;
  } else {
    exemption.hosts = config::HostList::parse({entry}).value_or(config::HostList());
    exemption.suffix = "." + entry;
  }
  exemptions_.push_back(std::move(exemption));
}

Result<std::optional<Proxy>> Proxies::route(bool is_https, std::string_view host, std::uint16_t port) const {
  const auto& proxy = is_https ? https_ : http_;
  if (proxy && !*proxy) return std::nullopt;
  const std::string name = config::plain_host(host);
  for (const Exemption& one : exemptions_)
    if ((one.port == 0 || one.port == port) && (one.hosts.has(name, name) || name.ends_with(one.suffix)))
      return std::nullopt;
  return proxy;
}

}  // namespace kraken::http
