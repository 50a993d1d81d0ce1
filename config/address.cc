#include "config/address.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>

#include "config/host.h"
#include "config/text.h"
#include "config/values.h"
#include "src/base/text.h"

namespace kraken::config {
namespace {

struct AddressParts {
  std::string scheme;  // in lower case; empty without one
  std::string_view host;
  std::optional<std::string_view> port;
  std::string_view rest;  // path and query

  explicit AddressParts(std::string_view address) {
    if (const std::size_t end = address.find("://"); end < address.find('/')) {
      scheme = lower_case(address.substr(0, end));
      address.remove_prefix(end + 3);
    }
    rest = address.substr(std::min(address.find_first_of("/?#"), address.size()));
    address.remove_suffix(rest.size());
    const std::size_t colon = address.find(':', address.starts_with('[') ? address.find(']') : 0);
    host = address.substr(0, colon);
    if (colon != std::string_view::npos) port = address.substr(colon + 1);
  }

  bool has_valid_port() const {
    const std::uint64_t number = parse_integer(port.value_or("")).value_or(0);
    return number > 0 && number <= std::numeric_limits<std::uint16_t>::max();
  }
  bool has_valid_host() const { return !host.empty() && host.find_first_of("@ \t") == std::string_view::npos; }
};

}  // namespace

bool has_user_part(std::string_view address) {
  const AddressParts parts(address);
  if (address.substr(0, address.size() - parts.rest.size()).contains('@')) return true;
  // A password with a slash in it looks like a port and a path.
  return parts.port.has_value() && !parts.has_valid_port() && parts.rest.contains('@');
}

Result<> check_web_address(std::string_view address) {
  const AddressParts parts(address);
  const bool is_web = parts.scheme.empty() || parts.scheme == "http" || parts.scheme == "https";
  if (is_web && parts.has_valid_host() && (!parts.port || parts.has_valid_port())) return {};
  return fail(Code::kInvalidArgument, "write HOST or HOST:PORT, with http:// or https:// if needed");
}

Result<> check_host_and_port(std::string_view address) {
  const AddressParts parts(address);
  if (parts.scheme.empty() && parts.has_valid_host() && parts.has_valid_port() && parts.rest.empty()) return {};
  return fail(Code::kInvalidArgument, "write HOST:PORT");
}

bool is_plaintext(std::string_view address, bool uses_tls) {
  const AddressParts parts(address);
  return !(parts.scheme.empty() ? uses_tls : parts.scheme == "https") && !is_loopback(parts.host);
}

}  // namespace kraken::config
