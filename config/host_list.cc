#include "config/host_list.h"

#include <arpa/inet.h>

#include <algorithm>

#include "config/host.h"
#include "config/values.h"

namespace kraken::config {
namespace {

constexpr std::size_t kBits = 128;
constexpr std::size_t kBitsBeforeV4 = 96;

}  // namespace

bool HostList::read_address(std::string_view text, Bytes& out) {
  const std::string host(without_brackets(text));
  if (::inet_pton(AF_INET6, host.c_str(), out.data()) == 1) return true;
  out = {};
  out[10] = out[11] = 0xFF;
  return ::inet_pton(AF_INET, host.c_str(), out.data() + kBitsBeforeV4 / 8) == 1;
}

bool HostList::Network::has(const Bytes& other) const {
  for (std::size_t bit = 0; bit < bits; bit += 8) {
    const unsigned char counts = bits - bit >= 8 ? 0xFF : static_cast<unsigned char>(0xFFU << (8 - (bits - bit)));
    if (((address.at(bit / 8) ^ other.at(bit / 8)) & counts) != 0) return false;
  }
  return true;
}

Result<HostList::Network> HostList::read_network(const std::string& text) {
  const std::size_t slash = text.find('/');
  Network network;
  const bool is_address = read_address(text.substr(0, slash), network.address);
  const std::size_t before = text.contains(':') ? 0 : kBitsBeforeV4;
  network.bits = kBits;
  if (slash == std::string::npos && is_address) return network;
  const auto bits = parse_integer(text.substr(slash + 1));
  if (!is_address || !bits || *bits > kBits - before)
    return fail(Code::kInvalidArgument, "\"{}\" is not a CIDR network such as 10.0.0.0/8", text);
  network.bits = before + *bits;
  return network;
}

Result<HostList> HostList::parse(const std::vector<std::string>& items) {
  HostList out;
  for (const std::string& item : items) {
    if (item.contains('/') || is_address(item)) {
      KR_TRY(out.networks_.emplace_back(), read_network(item));
    } else if (item.empty() || item.find_first_of(": *[]@") != std::string::npos) {
      return fail(Code::kInvalidArgument,
                  "\"{}\" is not a host name, an IP address or a CIDR network such as 10.0.0.0/8", item);
    } else {
      out.names_.push_back(plain_host(item));
    }
  }
  return out;
}

bool HostList::has(std::string_view host, std::string_view address) const {
  if (std::ranges::contains(names_, plain_host(host))) return true;
  Bytes bytes{};
  return read_address(address, bytes) &&
         std::ranges::any_of(networks_, [&](const Network& network) { return network.has(bytes); });
}

}  // namespace kraken::config
