#include "src/agent/health_watch.h"

#include <algorithm>

#include "src/base/abbreviate.h"
#include "src/net/deadline.h"
#include "src/net/dial.h"

namespace kraken::agent {
namespace {

constexpr Duration kTroubleInterval = std::chrono::seconds(5);
constexpr Duration kPeerProbeTimeout = std::chrono::seconds(1);
constexpr Duration kReachedRecently = std::chrono::seconds(20);  // a dial that times out ends after the successful ones
constexpr Duration kUnreachableKept = std::chrono::minutes(15);

std::uint32_t whole_seconds_since(MonotonicTime time) {
  return static_cast<std::uint32_t>((system_clock().monotonic() - time) / std::chrono::seconds(1));
}

}  // namespace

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
  for (;;) {
    KR_CO_CHECK(co_await net::sleep_for(kTroubleInterval));
    const Unreachable peers = unreachable();
    for (const auto& [peer, failure] : peers) {
      const auto socket = co_await net::dial(peer.first, peer.second, kPeerProbeTimeout);
      if (!socket && socket.error().code == Code::kCancelled) co_return std::unexpected(socket.error());
      const std::scoped_lock lock(mutex_);
      if (socket || system_clock().monotonic() - failure.last > kUnreachableKept) unreachable_.erase(peer);
    }
  }
}

AgentHealth HealthWatch::report() const {
  AgentHealth health{.uptime_s = whole_seconds_since(started_), .traffic = clients_.recent()};
  health.traffic.peers = handshakes_.recent();
  for (const auto& [peer, failure] : unreachable())
    health.unreachable.push_back({peer.first, failure.error, peer.second, whole_seconds_since(failure.first)});
  return health;
}

net::Task<void> HealthWatch::wait_for_next_report(AgentHealth sent, Duration interval) {
  for (Duration left = interval; left > Duration::zero(); left -= kTroubleInterval) {
    const auto woken = co_await wakes_.wait(wakes_seen_, std::min(left, kTroubleInterval));
    if (woken) wakes_seen_ = wakes_.version();
    if (woken || woken.error().code == Code::kCancelled) co_return woken;
    const AgentHealth now = report();
    if (now.traffic.pulls.failed + now.traffic.peers.failed > 0 || now.unreachable.size() != sent.unreachable.size())
      break;
  }
  co_return Result<>();
}

}  // namespace kraken::agent
