#pragma once
// The hosts of one role of the cluster, as the configuration lists them or DNS names them. A host that failed is asked
// last for a while, in every role: one that is frozen or cut off is so in all of them. Threads: any loop.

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

/// Who failed lately. For twice as long each time in a row, a minute at most.
class Failures {
 public:
  void add(const std::string& host, MonotonicTime now);
  void remove(const std::string& host);
  bool has(const std::string& host, MonotonicTime now) const;

 private:
  struct Failure {
    MonotonicTime until{};
    Duration pause{};
  };
  mutable std::mutex mutex_;
  std::map<std::string, Failure, std::less<>> hosts_;  // of the configuration's, or DNS's, for a minute after the end
};

class Hosts {
 public:
  using FailuresPtr = std::shared_ptr<Failures>;
  /// `known`, unless null, are tried after `fixed`, on the same port.
  explicit Hosts(std::vector<net::HostPort> fixed, FailuresPtr failures = std::make_shared<Failures>(),
                 std::shared_ptr<const KnownNodes> known = nullptr)
      : hosts_(std::move(fixed)), failures_(std::move(failures)), known_(std::move(known)) {}
  /// The addresses of `name`, with this port. It is looked up again and again beside the requests: only the first ones
  /// wait for DNS, and the last known hosts stay for as long as it gives no others. `names` outlives it.
  Hosts(std::string name, std::uint16_t port, net::Resolver& names = net::resolver(),
        Duration every = std::chrono::seconds(30), FailuresPtr failures = std::make_shared<Failures>())
      : names_(&names), name_(std::move(name)), port_(port), every_(every), failures_(std::move(failures)) {}

  /// In the order to ask: those that work first, beginning with the one that `key` falls on, so that all agents ask the
  /// same tracker about one blob. kUnavailable if the name gives none.
  net::Task<std::vector<net::HostPort>> in_order(std::size_t key);
  /// Orders hosts as Uber Kraken's agents do, whose trackers need not share peers. A key is then Digest::prefix().
  /// REQUIRES: before the first use.
  void use_rendezvous_hashing() { is_hashed_ = true; }
  void worked(const net::HostPort& host);
  void failed(const net::HostPort& host);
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
  const FailuresPtr failures_;
  const std::shared_ptr<const KnownNodes> known_;
};

}  // namespace kraken::agent
