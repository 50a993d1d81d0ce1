#pragma once
// The nodes of the cluster: those in the configuration, those in the adopted ring, and those that are leaving.
// Threads: any.

#include <atomic>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "config/load.h"
#include "consensus/group/node.h"
#include "src/core/ring/current.h"
#include "src/net/certificates.h"
#include "src/net/own_address.h"
#include "src/node/peers/nodes.h"

namespace kraken::peers {

class Membership {
 public:
  /// `config` is the node's at its start, and `label` its own. The references outlive this.
  Membership(const config::NodeConfig& config, std::string label, net::Certificates& certificates,
             net::OwnAddress& own_address)
      : config_(config), label_(std::move(label)), certificates_(certificates), own_address_(own_address) {}
  Result<> open();

  /// The configured ring, until group 0 has adopted one.
  ring::CurrentRing& ring() { return ring_; }
  /// Returns whether the ring has changed.
  bool adopt(const group::AdoptedRing& adopted);
  /// This node has left the ring, and the others no longer accept it.
  bool is_removed() const { return is_removed_; }
  std::vector<config::Member> hashstate() const;
  Result<> set_hashstate(const config::NodeConfig& config, group::Node& groups);
  std::string own_host() const { return ring_.host_of(label_).value_or(config_.node.host); }
  /// Those of the ring, and those that are leaving it.
  std::vector<Member> members() const;
  std::vector<std::string> node_addresses() const;
  /// Forgets a removed node that no longer responds. Returns false if `adopted` still needs it.
  bool forget_left(const std::string& label, const group::AdoptedRing& adopted);

 private:
  const config::NodeConfig& config_;
  const std::string label_;
  net::Certificates& certificates_;
  net::OwnAddress& own_address_;
  ring::CurrentRing ring_;
  std::atomic<bool> is_removed_{false};
  mutable std::mutex mutex_;  // guards the rest
  std::vector<config::Member> members_;
  std::map<std::string, ring::Member> left_;  // removed from the ring, but possibly still running
};

}  // namespace kraken::peers
