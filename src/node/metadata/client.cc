#include "src/node/metadata/client.h"

#include <algorithm>
#include <span>

#include "src/base/rng.h"
#include "src/node/metadata/available.h"
#include "src/node/metadata/client_ask.h"

namespace kraken::metadata {
namespace {

std::uint64_t kernel_random() {
  std::uint64_t bits = 0;
  random_bytes(std::as_writable_bytes(std::span(&bits, 1)));
  return bits;
}

}  // namespace

Client::Client(Port& port, Shards shards, const BlockList& blocks, ClientOptions options)
    : port_(port),
      shards_(shards),
      blocks_(blocks),
      options_(std::move(options)),
      lack_(std::make_shared<QuorumLack>()) {
  if (!options_.random) options_.random = kernel_random;
}

PushId Client::new_mark() const { return {Duration::zero(), options_.random()}; }

PushId Client::new_push(Duration repository_time) const { return {repository_time, options_.random()}; }

net::Task<state::Outcome> Client::submit(std::optional<ShardId> shard, std::string_view name, bool is_new,
                                         std::string command) {
  KR_CO_CHECK(may_propose());
  if (is_new && !is_upgrade_finished())
    co_return fail(
        Code::kUnavailable,
        "{} is unavailable until the upgrade is finished; upgrade every node, then run `kraken rollout finish`", name);
  if (!shard) co_return fail(Code::kInternal, "{}: the command needs an explicit shard", name);
  KR_CO_TRY(const std::string result, co_await port_.propose(*shard, std::move(command), options_.write_deadline));
  KR_CO_TRY(state::Outcome outcome, state::decode_outcome(result));
  if (options_.clock != nullptr) {
    const std::scoped_lock lock(mutex_);
    seen_times_[*shard] = {outcome.now, options_.clock->monotonic()};
  }
  co_return outcome;
}

std::optional<Duration> Client::recent_time(ShardId shard) const {
  constexpr Duration kRecent = std::chrono::minutes(10);
  const std::scoped_lock lock(mutex_);
  const auto seen = seen_times_.find(shard);
  if (seen == seen_times_.end() || options_.clock->monotonic() - seen->second.at > kRecent) return std::nullopt;
  return seen->second.replicated;
}

net::Task<std::string> Client::query(ShardId shard, std::string query, Read read) {
  return port_.query(shard, std::move(query), read, options_.read_deadline);
}

PushStamp Client::here() const {
  const auto since = std::chrono::duration_cast<std::chrono::milliseconds>(system_clock().wall().time_since_epoch());
  return {.time_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(since.count(), 0)),
          .cluster = options_.cluster->cluster_id()};
}

Provenance Client::local_change() const {
  if (options_.clock == nullptr) return {};
  const auto time_ms = options_.clock->wall().time_since_epoch() / std::chrono::milliseconds(1);
  return {Origin::kPushed, static_cast<std::uint64_t>(std::max<std::int64_t>(time_ms, 0))};
}

Provenance Client::replicated_change(std::uint64_t time_ms) const {
  if (options_.clock == nullptr) return {};
  return {Origin::kReplicated, time_ms > PushStamp::kUnknownTime ? time_ms : 0};
}

state::TagChange Client::tag_change(TagAction usual, const RequestInfo& request) const {
  const Provenance now = local_change();
  if (!now.is_recorded()) return {};
  return {.action = request.action == TagAction::kUnknown ? usual : request.action,
          .time_ms = now.time_ms,
          .actor = request.actor};
}

net::Task<Duration> Client::tick(ShardId shard) {
  state::Tick command;
  KR_CO_TRY(auto outcome, co_await propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "tick"));
  co_return outcome.now;
}

net::Task<Duration> Client::time(ShardId shard, Read read) {
  state::GetTime question;
  KR_CO_TRY(auto answer, co_await ask(*this, shard, question, read));
  co_return answer.now;
}

net::Task<> Client::announce(ShardId shard, state::PeerBatch batch) {
  KR_CO_TRY(auto outcome, co_await propose_to(shard, batch));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "peer batch"));
  co_return Result<>();
}

net::Task<state::PeersAnswer> Client::list_peers(ShardId shard, state::ListPeers query, Read read) {
  co_return co_await ask(*this, shard, std::move(query), read);
}

}  // namespace kraken::metadata
