#pragma once
// The nodes' last word on blocks and pull secrets. It is kept on disk, so that it holds after a restart without nodes.
// Threads: any; `learn` one at a time.

#include <filesystem>

#include "src/agent/cluster/cluster.h"
#include "src/core/agent_policy.h"

namespace kraken::agent {

class Policy {
 public:
  /// The cluster outlives it. Blocks.
  Policy(std::filesystem::path file, Cluster& cluster);

  /// Takes the response to a heartbeat. True if that has changed the policy. Blocks.
  Result<bool> learn(const api::HeartbeatReply& reply);
  /// Of the policy on disk. Not during `learn`.
  const std::string& version() const { return version_; }
  const BlockList& blocks() const { return blocks_; }

 private:
  void apply(const AgentPolicy& policy);

  const std::filesystem::path file_;
  Cluster& cluster_;
  std::string version_;
  BlockList blocks_;
};

}  // namespace kraken::agent
