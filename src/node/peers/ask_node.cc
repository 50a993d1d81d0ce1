#include "src/node/peers/ask_node.h"

#include "http/client.h"
#include "http/errors.h"
#include "src/node/peers/ask_nodes.h"

namespace kraken::admin {
namespace {

constexpr std::size_t kAnswerBytesMax = 8 << 20;

}  // namespace

http::ClientRequest request_for(const std::string& label, const ring::Address& address, std::string target,
                                Duration patience) {
  http::ClientRequest request;
  request.host = address.host;
  request.port = address.port;
  request.target = address.by_way ? blobs::passed_on(label, target) : std::move(target);
  request.dial_timeout = std::chrono::seconds(1);
  request.timeout = patience;
  request.idle_timeout = patience;
  return request;
}

net::Task<std::string> fetch_from_node(http::Client& client, ring::Addresses addresses, std::string label,
                                       api::Request call, Duration timeout) {
  const auto address = addresses(label);
  if (!address) co_return fail(Code::kUnavailable, "the address of node {} is unknown", label);
  http::ClientRequest request = request_for(label, *address, std::move(call.target), timeout);
  request.method = call.method;
  KR_CO_TRY(http::ClientResponse response, co_await client.send(std::move(request)));
  KR_CO_TRY(std::string body, co_await response.read_all(kAnswerBytesMax));
  // The relaying node's own failure to connect.
  if (response.status == 503 && address->by_way) co_return fail(Code::kUnavailable, "{:.200}", body);
  if (response.status != 200) co_return std::unexpected(http::error_from(response.status, body, "node " + label));
  co_return body;
}

net::Task<std::string> fetch_from_agent(http::Client& client, AgentSeen agent, api::Request call,
                                        std::size_t bytes_max) {
  if (agent.port == 0) co_return fail(Code::kUnsupported, "the agent has not reported the port of its API");
  http::ClientRequest request;
  request.host = agent.address;
  request.port = agent.port;
  request.target = std::move(call.target);
  request.method = call.method;
  request.body = std::move(call.body);
  request.servers = net::Servers::kNamedOrAgents;
  KR_CO_TRY(auto response, co_await client.send(std::move(request)));
  KR_CO_TRY(std::string body, co_await response.read_all(bytes_max));
  if (response.status != 200) co_return std::unexpected(http::error_from(response.status, body, "agent"));
  co_return body;
}

}  // namespace kraken::admin
