#pragma once
// Sends an agent's requests to the nodes, with one policy for failover, hedging and retries (docs/design/overload.md).
// Threads: any loop. All attempts run on one, so that they share its connections.

#include <set>

#include "http/client.h"
#include "src/agent/cluster/hosts.h"
#include "src/agent/cluster/node_health.h"
#include "src/base/metrics.h"
#include "src/net/single_flight.h"

namespace kraken::agent {

struct NodeRequest {
  static constexpr Duration kTimeout = std::chrono::minutes(1);
  enum class Kind : std::uint8_t {
    kNormal,
    kHeld,   // the node may wait for something before it responds
    kQuick,  // its caller falls back after NodeHealth::kFallBackAfter
    kProbe,  // any status will do
  };

  http::Method method = http::Method::kGet;
  std::string target = {};
  http::Headers headers = {};
  std::string body = {};
  std::size_t key = 0;  // for Hosts::in_order
  std::size_t bytes_max = 1 << 20;
  Kind kind = Kind::kNormal;
  bool is_optional = false;      // the caller has another way, so it ends at NodeHealth::kStuckAfter
  bool takes_stale_404 = false;  // if no node knows better
  /// Unless null, gets the body of a 200 line by line as it arrives. `bytes_max` is then that of a line.
  std::function<net::Task<void>(std::string)> take_line = nullptr;
};

struct NodeResponse {
  int status = 0;
  http::Headers headers;
  std::string body;
};

class NodeRequests {
 public:
  /// The references outlive it. Probes go to the hosts of `probed`.
  NodeRequests(http::Client& client, std::vector<Hosts*> probed, net::Executor loop)
      : client_(client), probed_(std::move(probed)), scope_(std::move(loop)) {}
  /// Not on a loop. REQUIRES: no request runs.
  void stop() { scope_.stop_and_wait(); }
  void count_content(std::size_t bytes) { bytes_.add(static_cast<double>(bytes)); }

  /// The first response that no other node could improve on. kUnavailable. kDenied, with Refused::kLogin: the nodes do
  /// not accept this agent's certificate.
  net::Task<NodeResponse> send(Hosts& hosts, NodeRequest request);
  /// Probes the nodes. False if none can be reached, or their silence lasts for `silence_max`.
  net::Task<bool> any_responds(Duration silence_max);
  const NodeHealth& health() const { return health_; }

  /// The key of the node that gets this agent's heartbeats, and so has a connection ready.
  std::atomic<std::size_t> home{random_seed()};
  /// Unless null, only nodes of its cluster are used. Set before the first request.
  std::shared_ptr<KnownNodes> known;
  /// Told to the nodes, which otherwise refuse private upstream images.
  std::atomic<bool> checks_pull_secrets = false;

 private:
  class Call;
  struct ProbeStart {
    MonotonicTime began = system_clock().monotonic();
  };
  using Probes = net::SingleFlight<std::monostate, void, ProbeStart>;

  net::Task<NodeResponse> run(std::vector<Hosts*> roles, NodeRequest request);
  Probes::FlightPtr start_probe();
  net::Task<void> probe();

  http::Client& client_;
  const std::vector<Hosts*> probed_;
  NodeHealth health_;
  Probes probes_;
  std::multiset<std::tuple<std::string, NodeRequest::Kind, MonotonicTime>> open_;  // attempts: node, kind and start
  bool was_unreachable_ = false;                                                   // at the last probe
  metrics::Counter& attempts_ = metrics::counter("kraken_agent_node_requests_total",
                                                 "Requests that the agent sent to nodes, including retries and hedges");
  metrics::Counter& bytes_ = metrics::counter(
      "kraken_agent_node_bytes_total", "Bytes of blobs and manifests that the agent fetched from nodes over HTTP");
  metrics::Counter& hedges_ = metrics::counter("kraken_agent_hedged_requests_total",
                                               "Slow requests to a node that the agent sent a second time");
  net::Scope scope_;
};

}  // namespace kraken::agent
