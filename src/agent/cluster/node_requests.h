#pragma once
// The agent's transport: it sends any call to the nodes, with one policy for failover, hedging and retries
// (docs/design/overload.md). Threads: any loop. All attempts run on one, so that they share its connections.

#include <set>

#include "http/client.h"
#include "src/agent/cluster/hosts.h"
#include "src/agent/cluster/node_health.h"
#include "src/api/route.h"
#include "src/base/metrics.h"
#include "src/net/single_flight.h"

namespace kraken::agent {

struct ClusterHosts {
  std::unique_ptr<Hosts> trackers;
  std::unique_ptr<Hosts> build_indexes;
  std::unique_ptr<Hosts>
      origins;  // empty where only Uber Kraken's lists are given, so that nothing comes from a holder
  std::shared_ptr<KnownNodes> known = nullptr;  // what the three fall back on; null: nothing is learned
};

/// What the transport must know about one request, besides the call.
struct NodeRequest {
  static constexpr Duration kTimeout = std::chrono::minutes(1);

  std::size_t key = 0;           // for Hosts::in_order
  Hosts* hosts = nullptr;        // null: those of the route's port
  bool takes_stale_404 = false;  // if no node knows better
  /// Unless null, gets the body of a 200 line by line as it arrives. The limit of the response is then that of a line.
  std::function<net::Task<void>(std::string)> take_line = nullptr;
};

class NodeRequests {
 public:
  /// The references outlive it. Only nodes of the cluster in `hosts.known` are used.
  NodeRequests(http::Client& client, const ClusterHosts& hosts, net::Executor loop)
      : client_(client), hosts_(hosts), scope_(std::move(loop)) {}
  /// Not on a loop. REQUIRES: no request runs.
  void stop() { scope_.stop_and_wait(); }
  void count_content(std::size_t bytes) { bytes_.add(static_cast<double>(bytes)); }

  /// The first response that no other node could improve on. kUnavailable. kDenied, with Refused::kLogin: the nodes do
  /// not accept this agent's certificate.
  net::Task<http::Answer> send(api::Request message, NodeRequest request);
  /// Sends the call and reads its response. `subject` begins the message of an error that a node reports.
  template <class T>
  net::Task<T> call(api::Call<T> message, NodeRequest request, std::string subject) {
    KR_CO_TRY(http::Answer answer, co_await send(std::move(message), std::move(request)));
    co_return api::read_response<T>(std::move(answer), subject);
  }
  /// Probes the nodes. False if none can be reached, or their silence lasts for `silence_max`.
  net::Task<bool> any_responds(Duration silence_max);
  const NodeHealth& health() const { return health_; }

  /// The key of the node that gets this agent's heartbeats, and so has a connection ready.
  std::atomic<std::size_t> home{random_seed()};
  /// Told to the nodes, which otherwise refuse private upstream images.
  std::atomic<bool> checks_pull_secrets = false;

 private:
  class Call;
  struct ProbeStart {
    MonotonicTime began = system_clock().monotonic();
  };
  using Probes = net::SingleFlight<std::monostate, void, ProbeStart>;

  Hosts& hosts_of(http::Ports ports) const;
  net::Task<http::Answer> run(std::vector<Hosts*> roles, api::Request message, NodeRequest request);
  Probes::FlightPtr start_probe();
  net::Task<void> probe();

  http::Client& client_;
  const ClusterHosts& hosts_;
  NodeHealth health_;
  Probes probes_;
  std::multiset<std::tuple<std::string, api::Pace, MonotonicTime>> open_;  // attempts: node, pace and start
  bool was_unreachable_ = false;                                           // at the last probe
  metrics::Counter& attempts_ = metrics::counter("kraken_agent_node_requests_total",
                                                 "Requests that the agent sent to nodes, including retries and hedges");
  metrics::Counter& bytes_ = metrics::counter(
      "kraken_agent_node_bytes_total", "Bytes of blobs and manifests that the agent fetched from nodes over HTTP");
  metrics::Counter& hedges_ = metrics::counter("kraken_agent_hedged_requests_total",
                                               "Slow requests to a node that the agent sent a second time");
  net::Scope scope_;
};

}  // namespace kraken::agent
