#pragma once
// The agents of all nodes, and a node's calls to them. Each agent reports to one node only. Threads: any loop.

#include "src/api/messages/fleet.h"
#include "src/node/peers/nodes.h"

namespace kraken::http {
class Router;
}

namespace kraken::peers {

/// Returns the head of an agent's successful response, whose body the caller streams.
net::Task<http::ClientResponse> open_at_agent(http::Client& client, api::AgentAddress agent, api::Request request);

/// Returns the whole of an agent's successful response.
net::Task<http::Answer> fetch_from_agent(http::Client& client, api::AgentAddress agent, api::Request request);

template <class T>
net::Task<T> call_agent(http::Client& client, api::AgentAddress agent, api::Call<T> request) {
  KR_CO_TRY(http::Answer answer, co_await fetch_from_agent(client, std::move(agent), std::move(request)));
  co_return api::read_response<T>(std::move(answer), "agent");
}

class Agents {
 public:
  /// The references outlive it.
  struct Deps {
    const Nodes& nodes;
    http::Client& client;
    std::function<health::Fleet()> own;  // those that report to this node
  };

  explicit Agents(Deps deps) : deps_(std::move(deps)) {}

  /// Settled (health::settle).
  net::Task<health::Fleet> list(Broadcast broadcast = {}) const;

  template <class T>
  net::Task<T> call(api::AgentAddress agent, api::Call<T> request) const {
    return call_agent(deps_.client, std::move(agent), std::move(request));
  }

  /// Returns the response of each agent. Those that are not reached within `timeout` fail.
  template <class T>
  net::Task<std::vector<Result<T>>> call_each(std::vector<health::FleetAgent> agents, api::Call<T> request,
                                              Duration timeout) const {
    KR_CO_TRY(auto answers, co_await fetch_each(std::move(agents), std::move(request), timeout));
    std::vector<Result<T>> responses;
    for (Result<http::Answer>& answer : answers)
      responses.push_back(answer ? api::read_response<T>(*std::move(answer), "agent")
                                 : Result<T>(std::unexpected(answer.error())));
    co_return responses;
  }

  /// Serves this node's part of `list` to the others.
  void add_route(http::Router& router) const;

 private:
  net::Task<std::vector<Result<http::Answer>>> fetch_each(std::vector<health::FleetAgent> agents, api::Request request,
                                                          Duration timeout) const;

  const Deps deps_;
};

/// kConflict if the host of that name has another name's certificate. Returns a warning if several hosts share it.
Result<std::string> check_revocation(const health::Fleet& fleet, const std::string& name);

}  // namespace kraken::peers
