#pragma once
// KnownNodes: the ring's hosts, as a node last reported them in its response to this agent's heartbeat. They are tried
// after the configured hosts, so that an agent that was given one node does not depend on it. The list is kept on disk,
// and is dropped if the configured hosts change: they may belong to another cluster. Threads: any.

#include <cstdint>
#include <filesystem>
#include <mutex>
#include <string>
#include <vector>

#include "config/config.h"
#include "src/api/messages/heartbeat.h"
#include "src/net/dial.h"

namespace kraken::agent {

class KnownNodes {
 public:
  /// Reads the stored list; an unreadable one counts as empty. Blocks.
  explicit KnownNodes(const config::AgentConfig& config);

  /// Takes the list from a heartbeat response; one without a list changes nothing. Blocks, and fails if the list cannot
  /// be stored. One caller at a time.
  Result<> learn(const api::HeartbeatReply& reply);
  /// Appends the nodes that `hosts` lacks, starting with the one that `key` selects.
  void append_to(std::vector<net::HostPort>& hosts, std::uint16_t port, std::size_t key) const;

  /// The ID of the cluster that reported the list. Empty if it is not known.
  std::string cluster() const;
  /// For a cluster that was installed again on the same hosts. The next heartbeat brings its ID.
  void forget_cluster();

 private:
  const std::filesystem::path file_;
  const std::vector<std::string> configured_;
  std::vector<std::string> stored_;
  std::string stored_cluster_;
  mutable std::mutex mutex_;  // guards the rest
  std::vector<std::string> nodes_;
  std::string cluster_;
};

}  // namespace kraken::agent
