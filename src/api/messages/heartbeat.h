#pragma once
// The report that each agent sends to one node twice a minute and when it stops, and the node's reply. Threads: plain
// values.

#include "src/core/agent_health.h"
#include "src/core/agent_policy.h"

namespace kraken::api {

struct Heartbeat {
  std::string name{}, address{};
  std::uint16_t port = 0;  // of its API
  std::string problem{};   // what it waits for
  std::optional<AgentHealth> health{};
  bool leaves = false;                 // it stops, or now reports to another node
  std::string except{};                // the label of that node
  std::optional<PullTotals> pulled{};  // since the last report that a node replied to
  void fields(this auto& s, auto each) {
    KR_ADDED(name, address) KR_SPARSE(port, problem, health, leaves, except, pulled)
  }
};

struct HeartbeatReply {
  struct Peers {
    std::string access{};      // p2p.access; empty if authentication is disabled
    std::string encryption{};  // the name of a p2p::Encryption::Mode
    void fields(this auto& s, auto each) { KR_SPARSE(access, encryption) }
  };

  std::vector<std::string> nodes{};     // the ring's hosts
  bool ready = false;                   // as /readiness would answer
  std::optional<std::size_t> agents{};  // how many report to this node
  std::optional<bool> open{};           // access.open
  std::vector<std::string> names{};     // by which clients may address the cluster, and so its agents
  Peers p2p{};
  std::optional<AgentPolicy> policy{};  // only if the agent enforces another
  std::string cluster{};                // its ID; empty until it has formed
  std::string node{};                   // this node's label
  bool preheat = false;                 // some agent has a job
  void fields(this auto& s, auto each) {
    KR_ADDED(nodes, ready, names, p2p) KR_SPARSE(agents, open, policy, cluster, node, preheat)
  }
};

}  // namespace kraken::api
