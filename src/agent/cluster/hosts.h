#pragma once
// The hosts of one role of the cluster, as the configuration lists them or DNS names them. Threads: any loop.

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "src/net/dial.h"
#include "src/net/resolver.h"

namespace kraken::agent {

class KnownNodes;

class Hosts {
 public:
  /// `known`, unless null, are tried after `fixed`, on the same port.
  explicit Hosts(std::vector<net::HostPort> fixed, std::shared_ptr<const KnownNodes> known = nullptr)
      : hosts_(std::move(fixed)), known_(std::move(known)) {}
  /// The addresses of `name`, with this port. It is looked up again and again beside the requests: only the first ones
  /// wait for DNS, and the last known hosts stay for as long as it gives no others. `names` outlives it.
  Hosts(std::string name, std::uint16_t port, net::Resolver& names = net::resolver(),
        Duration every = std::chrono::seconds(30))
      : names_(&names), name_(std::move(name)), port_(port), every_(every) {}

  /// In the order to ask, beginning with the one that `key` falls on, so that all agents ask the
  /// same tracker about one blob. kUnavailable if the name gives none.
  net::Task<std::vector<net::HostPort>> in_order(std::size_t key);
  /// Orders hosts as Uber Kraken's agents do, whose trackers need not share peers. A key is then Digest::prefix().
  /// REQUIRES: before the first use.
  void use_rendezvous_hashing() { is_hashed_ = true; }
  bool empty() const { return names_ == nullptr && hosts_.empty(); }

 private:
  net::Task<void> look_up();

  net::Resolver* const names_ = nullptr;  // null: fixed
  const std::string name_;
  const std::uint16_t port_ = 0;
  const Duration every_{};
  bool is_hashed_ = false;
  std::mutex mutex_;
  std::vector<net::HostPort> hosts_;
  const std::shared_ptr<const KnownNodes> known_;
};

}  // namespace kraken::agent
