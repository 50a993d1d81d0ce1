#include "src/node/peers/nodes.h"

#include "src/net/parallel.h"
#include "src/node/peers/relay.h"

namespace kraken::peers {
namespace {

constexpr Duration kDownFor = std::chrono::seconds(1);
constexpr Duration kAdminTimeout = std::chrono::seconds(5);
constexpr Duration kUsualTimeout = std::chrono::seconds(10);
constexpr Duration kIdleTimeoutMax = std::chrono::minutes(2);  // for a disk that is behind
constexpr std::size_t kErrorBodyBytesMax = 64 << 10;
constexpr std::size_t kNodesAtOnce = 128;

http::ClientRequest addressed(const std::string& label, const ring::Address& address, api::Request call) {
  const bool is_admin = call.ports.has(api::kAdminPort);
  http::ClientRequest request;
  request.method = call.method;
  request.host = address.host;
  request.port = address.port;
  request.timeout = call.timeout_or(is_admin ? kAdminTimeout : kUsualTimeout);
  request.idle_timeout = is_admin ? std::min(request.timeout, kIdleTimeoutMax) : kIdleTimeoutMax;
  // An operator who asks about the cluster must not wait long for a node that is down.
  if (is_admin && request.timeout <= kUsualTimeout) request.dial_timeout = std::chrono::seconds(1);
  request.target = address.by_way ? passed_on(label, call.target) : std::move(call.target);
  request.headers = std::move(call.headers);
  return request;
}

/// Tells the errors of the node itself from those of the way to it.
Error error_from_node(const std::string& label, const ring::Address& address, http::Ports ports,
                      const http::Answer& answer) {
  Error error = api::error_of(answer, "node " + label);
  if (answer.headers.has(api::kCodeHeader)) return error;
  // The relaying node has failed to connect.
  if (ports.has(api::kAdminPort) && address.by_way && answer.status == 503)
    return fail(Code::kUnavailable, "{:.200}", answer.body).error();
  if (!ports.has(api::kOriginPort)) return error;
  // The handlers on that port send their codes, so none of them has responded.
  if (address.by_way && answer.status == 404)
    return fail(Code::kUnavailable, "node {} is unreachable from this node, and {} does not relay requests to it",
                label, address.host)
        .error();
  // That node does not accept this one, which is not the fault of this node's client.
  if (answer.status == 401 || answer.status == 403) return {Code::kUnavailable, error.detail};
  return error;
}

}  // namespace

net::Task<http::Answer> read_failure(http::ClientResponse response) {
  const auto text = co_await response.read_all(kErrorBodyBytesMax);
  co_return http::Answer{response.status, std::move(response.headers), text.value_or("")};
}

std::optional<ring::Address> Nodes::address_of(const std::string& label, http::Ports ports) const {
  if (ports.has(api::kAdminPort)) return deps_.admin(label);
  if (ports.has(api::kOriginPort)) return deps_.origin(label);
  if (ports.has(api::kIndexPort)) return deps_.build_index(label);
  return std::nullopt;
}

bool Nodes::is_down(const std::string& label) const {
  const std::scoped_lock lock(mutex_);
  const auto down = down_until_.find(label);
  return down != down_until_.end() && system_clock().monotonic() < down->second;
}

void Nodes::note_outcome(const std::string& label, api::Pace pace, const Result<http::ClientResponse>& response) const {
  const std::scoped_lock lock(mutex_);
  if (response) {
    down_until_.erase(label);
  } else if (pace != api::Pace::kProbe && response.error().code == Code::kUnavailable) {
    down_until_[label] = system_clock().monotonic() + kDownFor;
  }
}

net::Task<http::ClientResponse> Nodes::open(std::string label, api::Request request) const {
  Body body = std::exchange(request.body, {});
  return send(std::move(label), std::move(request), std::move(body));
}

net::Task<http::ClientResponse> Nodes::send(std::string label, api::Request request, Body body) const {
  const http::Ports ports = request.ports;
  const api::Pace pace = request.limits.pace;
  const auto address = address_of(label, ports);
  if (!address) co_return fail(Code::kUnavailable, "the address of node {} is unknown", label);
  if (ports.has(api::kOriginPort) && pace != api::Pace::kProbe && is_down(label))
    co_return fail(Code::kUnavailable, "node {} ({}:{}) was unreachable on a recent attempt", label, address->host,
                   address->port);

  http::ClientRequest outgoing = addressed(label, *address, std::move(request));
  outgoing.body = std::move(body);
  auto response = co_await deps_.client.send(std::move(outgoing));
  if (ports.has(api::kOriginPort)) note_outcome(label, pace, response);
  if (!response || api::is_success(response->status)) co_return response;
  KR_CO_TRY(const http::Answer answer, co_await read_failure(*std::move(response)));
  co_return std::unexpected(error_from_node(label, *address, ports, answer));
}

net::Task<http::Answer> Nodes::fetch(std::string label, api::Request request) const {
  const std::size_t bytes_max = request.limits.response_bytes;
  KR_CO_TRY(http::ClientResponse response, co_await open(std::move(label), std::move(request)));
  KR_CO_TRY(std::string body, co_await response.read_all(bytes_max));
  co_return http::Answer{response.status, std::move(response.headers), std::move(body)};
}

net::Task<Nodes::Answers> Nodes::fetch_all(api::Request request, net::Task<http::Answer> own,
                                           Broadcast broadcast) const {
  std::vector<std::string> labels{self()};
  std::vector<net::Task<http::Answer>> calls;
  calls.push_back(std::move(own));
  for (const Member& member : members()) {
    if (member.label == self() || (member.leaves && !broadcast.with_leaving)) continue;
    if (broadcast.only && !broadcast.only(member.label)) continue;
    const auto other = broadcast.instead.find(member.label);
    api::Request theirs = other == broadcast.instead.end() ? request : other->second;
    if (broadcast.timeout != Duration()) theirs.limits.timeout = broadcast.timeout;
    labels.push_back(member.label);
    calls.push_back(fetch(member.label, std::move(theirs)));
  }
  auto results = co_await net::parallel(std::move(calls), kNodesAtOnce);
  Answers answers;
  for (std::size_t i = 0; i < labels.size(); ++i) answers.emplace_back(std::move(labels[i]), std::move(results[i]));
  co_return answers;
}

}  // namespace kraken::peers
