#pragma once
// What agents enforce themselves: "policy" in a node's response to a heartbeat. Threads: plain values.

#include "src/base/message.h"
#include "src/core/block_list.h"

namespace kraken {

/// Sent by an agent that checks pull secrets. Others get no private upstream content.
inline constexpr const char* kPassthroughHeader = "Kraken-Passthrough";

struct AgentPolicy {
  std::string version{};  // a checksum of the rest; empty if that is empty
  BlockList::Reasons blocks{};
  bool passthrough = false;
  void fields(this auto& s, auto each) { KR_SPARSE(version, blocks, passthrough) }
};

}  // namespace kraken
