#pragma once
// What an agent's clients and peers experience: "health" in its report to a node (src/node/tracker/agents.h).
// Threads: plain values.

#include <optional>
#include <vector>

#include "src/base/last_hour.h"
#include "src/base/outcomes.h"

namespace kraken {

/// Another agent that accepts no connection. Only the nodes know whether it still runs.
struct UnreachablePeer {
  std::string address{}, error{};
  std::uint16_t port = 0;
  std::uint32_t for_s = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(address, port, error, for_s) }
};

struct AgentHealth {
  static constexpr std::size_t kUnreachableMax = 4;
  std::uint32_t uptime_s = 0;
  Traffic traffic{};
  std::vector<UnreachablePeer> unreachable{};  // empty while any peer is reachable
  std::string policy{};                        // the version of the AgentPolicy that it enforces
  std::string version{}, zone{};
  std::uint16_t peer_port = 0;
  std::optional<std::uint64_t> cache_bytes{};
  std::optional<std::uint32_t> last_pull_s{};  // ago
  std::optional<PullTotals> last_hour{};
  bool can_encrypt = false;  // it uses TLS with peers if the nodes require that
  void fields(this auto& s, auto each) {
    KR_REQUIRED(uptime_s, traffic)
    KR_SPARSE(unreachable, policy, version, zone, peer_port, cache_bytes, last_pull_s, last_hour, can_encrypt)
  }
};

}  // namespace kraken
