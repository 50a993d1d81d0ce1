#pragma once
// A node's part in the swarm: the tracker, and the peer that seeds this node's blobs.

#include <memory>

#include "src/net/workers.h"
#include "src/node/storage.h"
#include "src/node/tracker/agents.h"
#include "src/node/tracker/cluster.h"
#include "src/node/tracker/copy_peer.h"
#include "src/node/tracker/grants.h"
#include "src/node/tracker/inventory.h"
#include "src/node/tracker/origin_pieces.h"
#include "src/p2p/scheduler.h"

namespace kraken::node {

struct Swarm {
  Swarm(Runtime& runtime, peers::Membership& membership, Metadata& metadata, Storage& storage);
  net::Task<void> reload(const config::NodeConfig& config);

  p2p::Encryption::Mode encryption() const { return encryption_; }

  tracker::Agents agents;
  tracker::Inventory inventory;
  std::unique_ptr<tracker::ClusterHolders> holders;
  std::unique_ptr<tracker::ClusterMetaInfo> metainfo;
  std::unique_ptr<tracker::Grants> grants;    // null without authentication
  std::unique_ptr<p2p::Admission> admission;  // null without authentication
  std::unique_ptr<tracker::Batcher> batcher;
  std::unique_ptr<tracker::OriginPieces> pieces;
  std::unique_ptr<tracker::CopyPeer> copy_peer;
  std::unique_ptr<p2p::Scheduler> scheduler;

 private:
  net::Task<void> learn_zones();

  const p2p::Encryption::Mode encryption_;
  peers::Membership& membership_;
  Metadata& metadata_;
  net::WorkerScope scope_;
};

}  // namespace kraken::node
