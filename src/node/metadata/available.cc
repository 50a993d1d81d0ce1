#include "src/node/metadata/available.h"

#include <algorithm>
#include <utility>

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
constexpr int kElections = 3;  // a vote may be split

bool may_be_lacking(Code code) {
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kOverloaded;
}

}  // namespace

void QuorumLack::found(bool waited_out_election) {
  until_ = (monotonic_now() + kLackRecent).count();
  if (waited_out_election) beyond_election_until_ = until_.load();
}

bool QuorumLack::recent(bool waits_out_election) const {
  return monotonic_now().count() < (waits_out_election ? beyond_election_until_ : until_).load();
}

Available::Available(const Client& client, Duration patience)
    : strict_(client), port_(client.port_, *client.lack_, patience, false) {}

Available::Available(const Client& client)
    : strict_(client), port_(client.port_, *client.lack_, kElections * client.options().election_max, true) {}

Client& Available::client() {
  if (!client_) client_.emplace(port_, strict_.shards_, strict_.blocks_, strict_.options_);
  return *client_;
}

net::Task<std::string> Available::EitherPort::propose(ShardId shard, std::string command, Duration deadline) {
  return below_.propose(shard, std::move(command), deadline);
}

bool Available::EitherPort::believes(Duration age, Duration waited, Duration patience, bool lacked) const {
  if (waits_out_election_) return age >= patience_ && (lacked || waited >= patience);
  // A process that was paused, or has just begun, will hear its leader soon.
  const bool lost = age >= kLeaderless && age != Duration::max() && waited >= patience - kUnsettled;
  return lost || (age >= kBeatless && (lacked || waited >= patience));
}

net::Task<std::string> Available::EitherPort::query(ShardId shard, std::string query, Read read, Duration deadline) {
  const Duration patience = std::min(deadline, patience_);
  if (read == Read::kLocal) co_return co_await below_.query(shard, std::move(query), read, patience);
  const bool lacked = lack_.recent(waits_out_election_);
  const Duration first_try = waits_out_election_ ? patience * 2 / 3 : patience - kUnsettled;
  Duration trying = lacked ? Duration::zero() : std::max(first_try, kShortTry);
  Duration waited{};
  Error last{Code::kUnavailable, "no quorum is reachable"};
  for (MonotonicTime counted = monotonic_now();;) {
    if (trying > Duration::zero()) {
      auto fresh = co_await below_.query(shard, query, read, trying);
      if (fresh || !may_be_lacking(fresh.error().code)) co_return fresh;
      last = std::move(fresh).error();
    }
    auto own = co_await below_.query_stale(shard, query, kOwnWord);
    // Time in which this process was paused does not count: the others may have had a quorum throughout.
    const MonotonicTime before = std::exchange(counted, monotonic_now());
    waited += std::min(counted - before, trying + kOwnWord);
    if (own) {
      if (believes(own->age, waited, patience, lacked)) {
        lack_.found(waits_out_election_);
        if (own->age > oldest_) stale = own->staleness();
        oldest_ = std::max(oldest_, own->age);
        co_return std::move(own->result);
      }
    } else if (own.error().code == Code::kCancelled) {
      co_return std::unexpected(std::move(own).error());
    } else if (waited >= patience && !waits_out_election_) {
      co_return fail(Code::kUnavailable, "shard {}: {}, and this node cannot reach any of its replicas", shard.value(),
                     last.detail);
    }
    // A replica that still hears its leader has a quorum, which may need longer than kLongTry.
    if (waits_out_election_ && waited >= patience && (!own || own->age < kBeatless))
      co_return co_await below_.query(shard, std::move(query), read, deadline);
    if (waited >= deadline) co_return std::unexpected(std::move(last));
    if (trying > Duration::zero()) KR_CO_CHECK(co_await net::sleep_for(kPause));
    const Duration left = (waited < patience ? patience : deadline) - waited;
    trying = std::clamp(trying * 2, kShortTry, std::clamp(left, kShortTry, kLongTry));
  }
}

}  // namespace kraken::metadata
