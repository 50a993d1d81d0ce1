#pragma once
// Which agents run: each says so twice a minute to one node, and when it stops. For `kraken status`, and to select
// agents for preheat.
//
// In memory, of the node that was told: one that restarts hears of its agents within half a minute. Threads: any.

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "src/api/messages/heartbeat.h"
#include "src/base/clock.h"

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
  Result<std::string> hear(const api::Heartbeat& report, std::string identity = {}, const std::string& self = {});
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

/// What a node has to tell its agents.
struct ClusterInfo {
  api::HeartbeatReply reply{};                  // without `agents` and `policy`
  std::shared_ptr<const AgentPolicy> policy{};  // sent if the agent has another; null: it may be out of date
};

/// `info` is called for each request, on any loop.
void add_agents_route(http::Router& router, Agents& agents, std::function<ClusterInfo(const http::RequestHead&)> info);

}  // namespace kraken::tracker
