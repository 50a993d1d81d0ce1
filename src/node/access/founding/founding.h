#pragma once
// Brings the cluster's CA into a generated tls.dir, before the node opens. The node takes it from any node that has it.
// The first label creates it, but only if every node has just responded that it never had one.
//
// While it waits, the node serves the exchange and the probes on its admin port, under a temporary CA.

#include <functional>
#include <string>
#include <vector>

#include "src/net/loop.h"
#include "src/net/own_address.h"
#include "src/node/access/founding/exchange.h"

namespace kraken::access {

/// What one node, possibly this one, has responded in a round.
struct NodeOffer {
  std::string label;
  Result<KeysOffer> offer;
};

/// What `label` waits for after a round in which no node had the keys. "": it creates the CA. `round` has all nodes,
/// in the order of their labels.
std::string awaited_after(const std::vector<NodeOffer>& round, const std::string& label);

/// Hears what the node waits for, and sleeps until the next round. False: give up.
using FoundingPause = std::function<bool(const std::string& waits_for)>;

/// Returns once the directory has the keys. kCancelled if `pause` gave up. kInvalidArgument: no node can help.
/// REQUIRES: TlsDirectory::lock. Blocks; not on one of `loops`.
Result<> obtain_cluster_keys(const config::NodeConfig& config, const std::string& label,
                             net::OwnAddressOptions addresses, net::Loops& loops, const FoundingPause& pause);

}  // namespace kraken::access
