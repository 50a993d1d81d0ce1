#include "src/net/own_address.h"

#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/ip/address.hpp>
#include <boost/asio/ip/udp.hpp>
#include <chrono>

#include "config/host.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/net/resolver.h"
#include "src/net/workers.h"

namespace kraken::net {

using namespace std::chrono_literals;
namespace asio = boost::asio;

namespace {

constexpr const char* kDebianName = "127.0.1.1";  // what Debian's installer calls the host itself
constexpr Duration kAddressCheckInterval = 1min;
constexpr Duration kAddressTick = 3s;
constexpr Duration kLookup = 2s;   // of one name
constexpr Duration kLookMax = 4s;  // of all

using Texts = std::vector<std::string>;

bool has(const Texts& all, const std::string& one) { return std::ranges::contains(all, one); }

void add(Texts& all, const std::string& one) {
  if (!has(all, one)) all.push_back(one);
}

/// Those that other hosts can dial. An address of one link alone means nothing elsewhere.
Texts beyond_this_host(const Texts& all) {
  Texts out;
  for (const std::string& one : all) {
    if (!config::is_loopback(one) && !config::is_every_address(one) && !one.starts_with("fe80:")) add(out, one);
  }
  return out;
}

/// The address from which this host speaks to that one; empty if there is no way. Nothing is sent.
std::string local_end_towards(const std::string& address) {
  boost::system::error_code ec;
  asio::ip::udp::endpoint there(asio::ip::make_address(address, ec), 9);
  if (ec) return {};
  const UniqueFd fd(::socket(there.protocol().family(), SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!fd || ::connect(fd.get(), there.data(), static_cast<socklen_t>(there.size())) != 0) return {};
  asio::ip::udp::endpoint here;
  auto length = static_cast<socklen_t>(here.capacity());
  if (::getsockname(fd.get(), here.data(), &length) != 0) return {};
  here.resize(length);
  return here.address().to_string();
}

bool is_name(const std::string& host) { return !config::is_address(host) && !config::is_loopback(host); }

Task<std::vector<std::string>> resolve(std::string host, Duration timeout) {
  KR_CO_TRY(const Resolver::Addresses found, co_await resolver().addresses(std::move(host), timeout));
  std::vector<std::string> out;
  for (const auto& address : found) out.push_back(address.to_string());
  co_return out;
}

}  // namespace

Result<OwnAddresses> own_addresses(const OwnAddressOptions& options, const HostView& view, const std::string& last) {
  const Texts both_loopbacks{"127.0.0.1", "::1"};
  const std::string host = config::plain_host(options.host);
  const bool has_way = !view.ways.empty() || options.cluster.empty();  // else where the cluster is, is not known yet
  Texts found = beyond_this_host(view.ways);
  if (found.empty() && view.is_alone) found = beyond_this_host(view.interfaces);

  // Peers learn one address, and hosts with only IPv4 are more common than those with only IPv6.
  const auto ipv4 = std::ranges::find_if(found, [](const std::string& one) { return !one.contains(':'); });
  if (ipv4 != found.end()) std::iter_swap(found.begin(), ipv4);

  OwnAddresses out;
  Texts& own = out.listen.own;
  Texts tellable;  // the best first
  if (config::is_every_address(host)) {
    own = {host};
    for (const std::string& one : found) {
      if (host == "0.0.0.0" && one.find(':') != std::string::npos) add(own, one);
    }
    for (const std::string& one : view.interfaces)
      if (host == "0.0.0.0" && one.contains(':') && !one.starts_with("fe80:")) add(out.listen.loopback, one);
    tellable = found.empty() && has_way ? Texts{both_loopbacks.front()} : found;
  } else if (config::is_loopback(host)) {
    own = {host == "localhost" ? both_loopbacks.front() : host};
    if (!has(both_loopbacks, own.front())) {
      // One of several processes on this machine: neither the usual loopback nor the machine's address is its own.
      tellable = own;
      out.told.is_local = !found.empty();
    } else {
      out.listen.loopback = both_loopbacks;
      tellable = found.empty() && has_way ? own : found;
      for (const std::string& one : found) {
        if (options.beyond_loopback) add(own, one);
      }
    }
  } else if (config::is_address(host)) {
    own = tellable = {host};
    out.listen.loopback = both_loopbacks;
  } else {
    for (const std::string& one : view.host) {
      if (config::is_loopback(one) || has(view.interfaces, one) || view.interfaces.empty())
        add(own, one);  // a sandbox may hide them
    }
    if (own.empty() && !view.host.empty()) {
      return fail(Code::kInvalidArgument,
                  "{} resolves to {}, which is not an address of this host; set --host or KRAKEN_HOST to a local "
                  "address to listen on",
                  options.host, fmt::join(view.host, ", "));
    }
    const Texts named = beyond_this_host(own);
    for (const std::string& one : found) {
      if (named.empty()) add(own, one);
      if (named.empty() || has(named, one)) add(tellable, one);
    }
    for (const std::string& one : named) add(tellable, one);
    if (tellable.empty() && has_way) tellable = own;
    const bool is_one_of_several = beyond_this_host(own).empty() && !own.empty() && !has(own, kDebianName);
    if (!is_one_of_several) out.listen.loopback = both_loopbacks;
  }

  if (!options.told.empty()) {
    out.told = {.text = config::plain_host(options.told), .is_local = false};
    if (options.beyond_loopback && has(view.interfaces, out.told.text) && !config::is_every_address(host))
      add(own, out.told.text);
  } else if (!tellable.empty()) {
    out.told.text = has(tellable, last) ? last : tellable.front();
  }
  // An address of no interface may be forwarded here, but not to loopback.
  const std::string& told = out.told.text;
  if (!told.empty() && !config::is_loopback(told) && !config::is_every_address(host) && !has(own, told) &&
      (has(view.interfaces, told) || beyond_this_host(own).empty()))
    out.problem = fmt::format(
        "it advertises {} but listens on {}, so no peer can download from it. {}", told, fmt::join(own, ", "),
        options.beyond_loopback ? "Set agent.host to an address that peers can reach"
                                : "Set tls.dir, or tls.server.disabled: true on a trusted network");
  return out;
}

OwnAddress::OwnAddress(OwnAddressOptions options) : options_(std::move(options)), listen_(ListenAddresses::Set{}) {}

OwnAddresses OwnAddress::now() const {
  const std::scoped_lock lock(mutex_);
  return now_;
}

Task<HostView> OwnAddress::look_around() const {
  const MonotonicTime end = system_clock().monotonic() + kLookMax;
  HostView view;
  view.interfaces = config::host_identity().addresses;
  if (!is_name(options_.host) && !config::is_loopback(options_.host) && !config::is_every_address(options_.host))
    co_return view;
  if (is_name(options_.host)) {
    auto found = co_await resolve(options_.host, kLookup);
    if (!found && found.error().code == Code::kCancelled) co_return std::unexpected(found.error());
    if (found) view.host = *std::move(found);
    // DNS may still have the previous address of this host's own name, as after a pod's restart. Treat it as
    // unresolved.
    const auto is_local = [&](const std::string& one) { return config::is_loopback(one) || has(view.interfaces, one); };
    if (!view.interfaces.empty() && std::ranges::none_of(view.host, is_local) &&
        config::is_this_host(options_.host, config::host_identity()))
      view.host.clear();
  }
  bool all_known = true;
  bool has_debian_name = false;
  for (const std::string& host : options_.cluster) {
    const Duration left = end - system_clock().monotonic();
    auto addresses = co_await resolve(host, std::clamp<Duration>(left, 1ms, kLookup));
    if (!addresses && addresses.error().code == Code::kCancelled) co_return std::unexpected(addresses.error());
    all_known = all_known && addresses;
    if (!addresses) continue;
    has_debian_name = has_debian_name || (is_name(host) && has(*addresses, kDebianName));
    for (const std::string& address : *addresses) {
      if (const std::string way = local_end_towards(address); !way.empty()) add(view.ways, way);
    }
  }
  view.is_alone = all_known && has_debian_name && beyond_this_host(view.ways).empty();
  co_return view;
}

Task<void> OwnAddress::look() {
  KR_CO_TRY(HostView view, co_await look_around());
  OwnAddresses next;
  {
    const std::scoped_lock lock(mutex_);
    // While DNS is away, what it said last holds as far as this host still has it.
    if (view.host.empty()) view.host = view_.host;
    if (view.ways.empty())
      std::ranges::copy_if(view_.ways, std::back_inserter(view.ways),
                           [&](const std::string& way) { return has(view.interfaces, way); });
    KR_CO_TRY(next, own_addresses(options_, view, now_.told.text));
    if (next != now_)
      log::info("net.own_address", "listen={} loopback={} told={}", fmt::join(next.listen.own, ","),
                fmt::join(next.listen.loopback, ","), next.told.text.empty() ? "unknown" : next.told.text);
    is_sure_ = !next.told.text.empty() && (!is_name(options_.host) || !view.host.empty());
    view_ = std::move(view);
    now_ = next;
  }
  co_return listen_.follow(std::move(next.listen));
}

struct OwnAddress::Watch {
  Listener changed;
  ToldAddress heard;
  MonotonicTime looked = system_clock().monotonic();
  std::string complaint = {};
};

Worker OwnAddress::watch(Listener changed) {
  const auto state = std::make_shared<Watch>(Watch{.changed = std::move(changed), .heard = told()});
  return {.name = "own_address", .step = [this, state] { return check(*state); }, .every = kAddressTick};
}

Task<void> OwnAddress::check(Watch& watch) {
  ListenAddresses::Set listen;
  bool is_due = system_clock().monotonic() - watch.looked > kAddressCheckInterval;
  {
    const std::scoped_lock lock(mutex_);
    is_due = is_due || !is_sure_ || config::host_identity().addresses != view_.interfaces;
    listen = now_.listen;
  }
  Result<> outcome;
  if (is_due) {
    outcome = co_await look();
    watch.looked = system_clock().monotonic();
  } else {
    outcome = listen_.follow(std::move(listen));  // what was taken before may be free now
  }
  if (!outcome && outcome.error().code == Code::kCancelled) co_return outcome;
  const std::string why = outcome ? "" : outcome.error().detail;
  if (std::exchange(watch.complaint, why) != why && !why.empty()) log::warn("net.own_address", "error=\"{}\"", why);
  if (const ToldAddress told_now = told(); watch.changed && told_now != watch.heard) {
    KR_CO_CHECK(co_await watch.changed(told_now));
    watch.heard = told_now;
  }
  co_return outcome;
}

}  // namespace kraken::net
