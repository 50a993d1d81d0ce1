#include "src/agent/health_watch.h"

#include <algorithm>

#include "src/base/abbreviate.h"
#include "src/base/metric_values.h"
#include "src/net/deadline.h"
#include "src/net/dial.h"

namespace kraken::agent {
namespace {

constexpr Duration kPeerProbeTimeout = std::chrono::seconds(1);
constexpr Duration kReachedRecently = std::chrono::seconds(20);  // a dial that times out ends after the successful ones
constexpr Duration kUnreachableKept = std::chrono::minutes(15);

std::uint32_t whole_seconds_since(MonotonicTime time) {
  return static_cast<std::uint32_t>((system_clock().monotonic() - time) / std::chrono::seconds(1));
}

}  // namespace

PullTotals pull_totals() {
  const auto sum = [](const char* name, const metrics::Labels& labels = {}) {
    return static_cast<std::uint64_t>(metrics::sum_of(name, labels));
  };
  return {.served = sum("kraken_client_requests_total", {{"operation", "pull"}, {"result", "ok"}}),
          .failed = sum("kraken_client_requests_total", {{"operation", "pull"}, {"result", "failed"}}),
          .passed_on = sum("kraken_mirror_passed_on_total"),
          .peer_bytes = sum("kr_p2p_received_bytes_total", {{"from", "peer"}}),
          .node_bytes = sum("kr_p2p_received_bytes_total", {{"from", "origin"}}) + sum("kraken_agent_node_bytes_total"),
          .served_bytes = sum("kraken_client_pulled_bytes_total")};
}

void HealthWatch::dialled(const std::string& address, std::uint16_t port, const Result<>& result) {
  const MonotonicTime now = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  if (result || result.error().code == Code::kNotFound) {  // a peer that lacks the blob works too
    handshakes_.succeeded();
    reached_at_ = now;
    unreachable_.clear();
  } else if (result.error().code == Code::kCancelled || (reached_at_ && now - *reached_at_ < kReachedRecently)) {
    return;
  } else if (result.error().code != Code::kUnavailable) {
    handshakes_.failed(result.error().detail);
  } else {
    const Failure failure{.first = now, .error = abbreviate(result.error().detail, Outcomes::kErrorBytesMax / 2)};
    // The first peers stay listed, because a failure counts only once it has lasted.
    if (unreachable_.size() == AgentHealth::kUnreachableMax && !unreachable_.contains({address, port}))
      unreachable_.erase(std::ranges::max_element(unreachable_, {}, [](const auto& one) { return one.second.first; }));
    unreachable_.try_emplace({address, port}, failure).first->second.last = now;
  }
}

HealthWatch::Unreachable HealthWatch::unreachable() const {
  const std::scoped_lock lock(mutex_);
  return unreachable_;
}

net::Task<void> HealthWatch::probe_peers() {
  const Unreachable peers = unreachable();
  for (const auto& [peer, failure] : peers) {
    const auto socket = co_await net::dial(peer.first, peer.second, kPeerProbeTimeout);
    if (!socket && socket.error().code == Code::kCancelled) co_return std::unexpected(socket.error());
    const std::scoped_lock lock(mutex_);
    if (socket || system_clock().monotonic() - failure.last > kUnreachableKept) unreachable_.erase(peer);
  }
  co_return Result<>();
}

AgentHealth HealthWatch::report() const {
  AgentHealth health{.uptime_s = whole_seconds_since(started_), .traffic = clients_.recent()};
  health.traffic.peers = handshakes_.recent();
  for (const auto& [peer, failure] : unreachable())
    health.unreachable.push_back({peer.first, failure.error, peer.second, whole_seconds_since(failure.first)});
  const PullTotals totals = pull_totals();
  const std::scoped_lock lock(mutex_);
  if (std::exchange(served_, totals.served) != totals.served) served_at_ = system_clock().monotonic();
  health.last_pull_s = served_at_.transform(whole_seconds_since);
  health.last_hour = last_hour_.sample(totals, system_clock().monotonic());
  return health;
}

bool HealthWatch::has_news_since(const AgentHealth& sent) const {
  const AgentHealth now = report();
  return now.traffic.pulls.failed + now.traffic.peers.failed > 0 || now.unreachable.size() != sent.unreachable.size() ||
         now.last_pull_s.has_value() != sent.last_pull_s.has_value();
}

}  // namespace kraken::agent
