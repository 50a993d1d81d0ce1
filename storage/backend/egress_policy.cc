#include "storage/backend/egress_policy.h"

#include <libpsl.h>

#include "config/host.h"
#include "src/net/resolver.h"

namespace kraken::backend {
namespace {

using boost::asio::ip::address;

bool is_private_v4(const boost::asio::ip::address_v4& v4) {
  const std::uint32_t bits = v4.to_uint();
  const auto within = [bits](std::uint32_t network, int length) {
    return bits >> (32 - length) == network >> (32 - length);
  };
  return within(0x00000000, 8) || within(0x0A000000, 8) || within(0x64400000, 10) || within(0x7F000000, 8) ||
         within(0xA9FE0000, 16) || within(0xAC100000, 12) || within(0xC0A80000, 16) || within(0xE0000000, 3);
}

std::string site_of(const std::string& host) {
  const char* site = psl_registrable_domain(psl_builtin(), host.c_str());
  return site == nullptr ? "" : site;
}

}  // namespace

bool is_private(const address& one) {
  if (one.is_v4()) return is_private_v4(one.to_v4());
  const auto v6 = one.to_v6();
  if (v6.is_v4_mapped()) return is_private_v4(boost::asio::ip::make_address_v4(boost::asio::ip::v4_mapped, v6));
  const bool is_unique_local = (v6.to_bytes()[0] & 0xFE) == 0xFC;
  return v6.is_loopback() || v6.is_unspecified() || v6.is_link_local() || v6.is_site_local() || v6.is_multicast() ||
         is_unique_local;
}

bool may_lead_to(const address& from, const address& to) { return !is_private(to) || is_private(from); }

bool is_same_site(std::string_view host, std::string_view other) {
  const std::string one = config::plain_host(host);
  const std::string two = config::plain_host(other);
  if (one == two) return true;
  if (config::is_address(one)) return false;
  const std::string site = site_of(one);
  return !site.empty() && site == site_of(two);
}

net::Task<std::string> address_outside(std::string from, std::string host, Duration timeout, config::HostList allowed) {
  KR_CO_TRY(const auto named, co_await net::resolver().addresses(host, timeout));
  KR_CO_TRY(const auto origin, co_await net::resolver().addresses(from, timeout));
  for (const address& to : net::in_turn(named)) {
    if (may_lead_to(origin.front(), to) || allowed.has(host, to.to_string())) co_return to.to_string();
  }
  co_return fail(Code::kDenied,
                 "{} redirects to {}, which is in a private network; add it to `allow_redirect` to permit this", from,
                 host);
}

}  // namespace kraken::backend
