#pragma once
// Which agents run: each says so twice a minute to one node, and when it stops. For `kraken status`, and to select
// agents for preheat.
//
//   POST /agents   {"name", "address", "port"?, "problem"?, "health"?}   its API, what it waits for, and AgentHealth
//                  {"name", "address", "leaves": true, "except"?}   I stop, or now report to the node with that label
//   200 {"nodes": [HOST, ...], "ready", "agents", "open", "names": [HOST, ...],
//        "p2p": {"access": ("on" | "off")?, "encryption": "off" | "preferred" | "required"}}: see ClusterInfo; "agents"
//   is how many report to this node. Or 400 with an error message. Uber Kraken's trackers answer 404.
//
// In memory, of the node that was told: one that restarts hears of its agents within half a minute. Threads: any.

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"
#include "src/core/agent_health.h"
#include "src/core/agent_policy.h"

namespace kraken::http {
class Router;
struct RequestHead;
}  // namespace kraken::http

namespace kraken::tracker {

class Agents {
 public:
  static constexpr Duration kForgotten = std::chrono::seconds(90);  // one that was killed says nothing any more
  static constexpr std::size_t kMost = 20'000;
  static constexpr std::size_t kNameBytes = 255;
  static constexpr std::size_t kProblemBytes = 500;  // what is beyond is cut off

  struct Agent {
    std::string name;
    std::string address;
    std::string problem;                          // empty: none
    Duration heard{};                             // since then
    std::uint16_t port = 0;                       // 0: it did not say
    std::shared_ptr<const AgentHealth> health{};  // null: it did not say
    std::string identity{};                       // the label in its certificate
  };

  explicit Agents(const Clock& clock = system_clock()) : clock_(clock) {}

  /// kInvalidArgument for what no agent says; kOverloaded with kMost of them.
  /// Returns the version of the policy that the agent enforces.
  Result<std::string> hear(std::string_view json, std::string identity = {}, const std::string& self = {});
  /// By name and address.
  std::vector<Agent> list() const;
  /// Includes agents that stopped without saying so.
  std::size_t size() const;

 private:
  struct Told {
    std::string problem;
    MonotonicTime at{};
    std::uint16_t port = 0;
    std::shared_ptr<const AgentHealth> health{};
    std::string identity{};
  };
  const Clock& clock_;
  mutable std::mutex mutex_;                                    // of the map
  std::map<std::pair<std::string, std::string>, Told> agents_;  // by name and address
};

/// What an agent learns from the response.
struct ClusterInfo {
  std::vector<std::string> nodes;               // the ring's hosts
  std::string peer_access;                      // p2p.access; empty if authentication is disabled
  bool is_ready = false;                        // as /readiness would answer
  bool has_preheat = false;                     // "preheat": some agent has a job (src/api/messages/preheat.h)
  std::shared_ptr<const AgentPolicy> policy{};  // sent if the agent has another; null: it may be out of date
  std::string id = {};                          // empty until the cluster has formed
  std::string node = {};                        // this node's label
  bool is_open = false;                         // access.open
  std::vector<std::string> names = {};          // by which clients may address the cluster, and so its agents
  std::string peer_encryption = {};             // the node's p2p::Encryption::Mode
};

/// `info` is called for each request, on any loop.
void add_agents_route(http::Router& router, Agents& agents, std::function<ClusterInfo(const http::RequestHead&)> info);

}  // namespace kraken::tracker
