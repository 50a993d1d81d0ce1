#include "src/agent/cluster/hosts.h"

#include <algorithm>

#include "src/agent/cluster/known_nodes.h"
#include "src/core/ring/hrw.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr Duration kFirstLookUp = 2s;

std::string text_of(const net::HostPort& host) { return fmt::format("{}:{}", host.host, host.port); }

std::vector<net::HostPort> by_rendezvous(const std::vector<net::HostPort>& hosts, std::size_t prefix) {
  std::vector<ring::Node> nodes;
  for (const net::HostPort& host : hosts) nodes.push_back({.label = text_of(host)});
  const std::string shard_id{static_cast<char>(prefix >> 8), static_cast<char>(prefix)};
  std::vector<net::HostPort> order;
  for (const std::size_t index : ring::order(nodes, shard_id)) order.push_back(hosts[index]);
  return order;
}

}  // namespace

net::Task<void> Hosts::look_up() {
  bool known = false;
  {
    std::scoped_lock lock(mutex_);
    known = !hosts_.empty();
  }
  const Duration wait = known ? Duration::zero() : kFirstLookUp;
  const auto addresses = co_await names_->addresses(name_, wait, every_);
  std::scoped_lock lock(mutex_);
  if (!addresses && hosts_.empty())
    co_return std::unexpected(addresses.error().within(fmt::format("cluster.dns {}", name_)));
  if (!addresses) co_return Result<>{};
  hosts_.clear();
  for (const auto& address : *addresses) hosts_.push_back({address.to_string(), port_});
  std::ranges::sort(hosts_, {}, text_of);
  co_return Result<>{};
}

net::Task<std::vector<net::HostPort>> Hosts::in_order(std::size_t key) {
  if (names_ != nullptr) KR_CO_CHECK(co_await look_up());
  std::scoped_lock lock(mutex_);
  if (hosts_.empty()) co_return fail(Code::kUnavailable, "no cluster host is configured; set cluster.hosts");
  std::vector<net::HostPort> order = is_hashed_ ? by_rendezvous(hosts_, key) : hosts_;
  if (!is_hashed_) std::ranges::rotate(order, order.begin() + static_cast<std::ptrdiff_t>(key % order.size()));
  if (known_) known_->append_to(order, order.front().port, key);
  co_return order;
}

}  // namespace kraken::agent
