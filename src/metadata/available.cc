#include "src/metadata/available.h"

#include <algorithm>

namespace kraken::metadata {
namespace {

using namespace std::chrono_literals;

// A replica that has heard no leader for kLeaderless has lost it; while a quorum was lacking a moment ago, kBeatless is
// enough. One that has heard it since is not believed, however long a read takes: it may be behind.
constexpr Duration kLeaderless = 700ms;
constexpr Duration kBeatless = 300ms;
// So long before its patience ends, a read believes a replica that has lost its leader.
constexpr Duration kUnsettled = 450ms;

// Tries of a quorum that was lacking: each is twice as long as the one before.
constexpr Duration kShortTry = 50ms;
constexpr Duration kLongTry = 500ms;
constexpr Duration kPause = 10ms;  // between tries: a refusal may come at once

constexpr Duration kOwnWord = 200ms;  // for an answer that waits for nobody
constexpr Duration kLackRecent = 10s;
constexpr Duration kFallBackAfter = 600ms;
// A replica that still hears its leader after this long has a quorum, which may need longer than kLongTry.
constexpr Duration kSlowQuorum = 2s;

MonotonicTime now() { return system_clock().monotonic(); }

bool may_be_lacking(Code code) {
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kOverloaded;
}

}  // namespace

void QuorumLack::found() { until_.store((now() + kLackRecent).count(), std::memory_order_relaxed); }

bool QuorumLack::recent() const { return now().count() < until_.load(std::memory_order_relaxed); }

Available::Available(const Client& client, Duration patience)
    : strict_(client), port_(client.port_, *client.lack_, patience, false) {}

Available::Available(const Client& client)
    : strict_(client), port_(client.port_, *client.lack_, kFallBackAfter, true) {}

Client& Available::client() {
  if (!client_) client_.emplace(port_, strict_.shards_, strict_.blocks_, strict_.options_);
  return *client_;
}

net::Task<std::string> Available::EitherPort::propose(ShardId shard, std::string command, Duration deadline) {
  return below_.propose(shard, std::move(command), deadline);
}

net::Task<std::string> Available::EitherPort::query(ShardId shard, std::string query, Read read, Duration deadline) {
  const Duration patience = std::min(deadline, patience_);
  if (read == Read::kLocal) co_return co_await below_.query(shard, std::move(query), read, patience);
  const MonotonicTime began = now();
  const bool lacked = lack_.recent();
  Duration trying = lacked ? Duration::zero() : std::max(patience - kUnsettled, kShortTry);
  Error last{Code::kUnavailable, "no quorum is reachable"};
  for (;;) {
    if (trying > Duration::zero()) {
      auto fresh = co_await below_.query(shard, query, read, trying);
      if (fresh || !may_be_lacking(fresh.error().code)) co_return fresh;
      last = std::move(fresh).error();
    }
    auto own = co_await below_.query_stale(shard, query, kOwnWord);
    const Duration waited = now() - began;
    if (own) {
      // A process that was paused, or has just begun, will hear its leader soon.
      const bool lost = own->age >= kLeaderless && own->age != Duration::max() && waited >= patience - kUnsettled;
      if (lost || (own->age >= kBeatless && (lacked || waited >= patience))) {
        lack_.found();
        if (!stale || stale->age < own->age) stale = Staleness{.index = own->index, .age = own->age};
        co_return std::move(own->result);
      }
    } else if (own.error().code == Code::kCancelled) {
      co_return std::unexpected(std::move(own).error());
    } else if (waited >= patience && !ends_strict_) {
      co_return fail(Code::kUnavailable, "shard {}: {}, and this node cannot reach any of its replicas", shard.value(),
                     last.detail);
    }
    if (ends_strict_ && waited >= (own ? kSlowQuorum : patience))
      co_return co_await below_.query(shard, std::move(query), read, deadline);
    if (waited >= deadline) co_return std::unexpected(std::move(last));
    if (trying > Duration::zero()) KR_CO_CHECK(co_await net::sleep_for(kPause));
    const Duration left = (waited < patience ? patience : deadline) - waited;
    trying = std::clamp(trying * 2, kShortTry, std::clamp(left, kShortTry, kLongTry));
  }
}

}  // namespace kraken::metadata
