#include "storage/backend/egress_policy.h"

#include <libpsl.h>

#include <algorithm>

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

net::Task<void> restrict_egress(const http::Client& client, std::string from, http::ClientRequest& request,
                                config::HostList allowed) {
  const std::string& host = request.host;
  request.addresses.clear();
  if (client.is_proxied(request) && !config::is_address(host)) co_return Result<>();
  KR_CO_TRY(request.addresses, co_await net::resolver().addresses(host, request.dial_timeout));
  const auto is_restricted = [&](const address& to) { return is_private(to) && !allowed.has(host, to.to_string()); };
  if (std::ranges::none_of(request.addresses, is_restricted)) co_return Result<>();

  // A service whose name only the proxy resolves counts as public.
  const auto origin = co_await net::resolver().addresses(from, request.dial_timeout);
  if (!origin && origin.error().code == Code::kCancelled) co_return std::unexpected(origin.error());
  std::erase_if(request.addresses,
                [&](const address& to) { return is_restricted(to) && !(origin && may_lead_to(origin->front(), to)); });
  if (!request.addresses.empty()) co_return Result<>();
  co_return fail(Code::kDenied,
                 "{} redirects to {}, which is in a private network; add it to `allow_redirect` to permit this", from,
                 host);
}

}  // namespace kraken::backend
