#include "config/host.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "config/text.h"
#include "src/base/error.h"
#include "src/base/text.h"

namespace kraken::config {
namespace {

/// Empty if it is none.
std::string address_text(const std::string& host) {
  std::array<unsigned char, sizeof(in6_addr)> raw{};
  std::array<char, INET6_ADDRSTRLEN> text{};
  for (const int family : {AF_INET, AF_INET6}) {
    if (::inet_pton(family, host.c_str(), raw.data()) != 1) continue;
    if (::inet_ntop(family, raw.data(), text.data(), text.size()) != nullptr) return text.data();
  }
  return {};
}

}  // namespace

std::string_view without_brackets(std::string_view host) {
  return host.size() > 2 && host.front() == '[' && host.back() == ']' ? host.substr(1, host.size() - 2) : host;
}

std::string host_with_port(std::string_view host, std::uint16_t port) {
  return host.find(':') == std::string_view::npos ? fmt::format("{}:{}", host, port)
                                                  : fmt::format("[{}]:{}", without_brackets(host), port);
}

std::string plain_host(std::string_view host) {
  std::string out = lower_case(without_brackets(host));
  if (std::string address = address_text(out); !address.empty()) return address;
  if (out.size() > 1 && out.ends_with('.')) out.pop_back();
  return out;
}

bool is_address(std::string_view host) { return !address_text(plain_host(host)).empty(); }

bool is_every_address(std::string_view host) {
  const std::string plain = plain_host(host);
  return plain == "0.0.0.0" || plain == "::";
}

bool is_loopback(std::string_view host) {
  const std::string plain = plain_host(host);
  return plain == "localhost" || plain == "::1" ||
         (plain.starts_with("127.") && plain.find_first_not_of("0123456789.") == std::string::npos);
}

std::string wrong_host(const std::string& host) {
  const bool has_port = host.contains(':') && !is_address(host.substr(0, host.find('%')));
  if (host.find_first_of("/ []") == std::string::npos && !has_port) return {};
  return fmt::format("is \"{}\"; use a host name or IP address without scheme and port", host);
}

Likeness likeness(std::string_view one, std::string_view other) {
  const std::string a = plain_host(one);
  const std::string b = plain_host(other);
  if (a == b) return Likeness::kSame;
  if (a.empty() || b.empty() || is_address(a) || is_address(b)) return Likeness::kNone;
  // Two full names that begin alike are two hosts.
  const bool is_short = a.find('.') == std::string::npos ? b.starts_with(a + ".")
                                                         : b.find('.') == std::string::npos && a.starts_with(b + ".");
  return is_short ? Likeness::kShort : Likeness::kNone;
}

HostIdentity host_identity() {
  HostIdentity identity;
  std::array<char, 256> name{};
  if (::gethostname(name.data(), name.size() - 1) == 0) identity.hostname = name.data();
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return identity;
  for (const ifaddrs* it = list; it != nullptr; it = it->ifa_next) {
    if (it->ifa_addr == nullptr) continue;
    std::array<char, INET6_ADDRSTRLEN> text{};
    const void* address = nullptr;
    if (it->ifa_addr->sa_family == AF_INET) {
      address = &reinterpret_cast<const sockaddr_in*>(it->ifa_addr)->sin_addr;
    } else if (it->ifa_addr->sa_family == AF_INET6) {
      address = &reinterpret_cast<const sockaddr_in6*>(it->ifa_addr)->sin6_addr;
    } else {
      continue;
    }
    if (::inet_ntop(it->ifa_addr->sa_family, address, text.data(), text.size()) != nullptr)
      identity.addresses.emplace_back(text.data());
  }
  ::freeifaddrs(list);
  return identity;
}

bool is_this_host(std::string_view host, const HostIdentity& identity) {
  if (is_loopback(host) || is_every_address(host)) return true;
  if (!is_address(host)) return likeness(host, identity.hostname) != Likeness::kNone;
  return std::ranges::contains(identity.addresses, plain_host(host));
}

}  // namespace kraken::config
