#include "consensus/group/health/divergence.h"

#include <algorithm>
#include <utility>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"
#include "consensus/raft/quorum.h"
#include "src/base/codec.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr std::size_t kSampleBytes = 2 + 8 + 16;

}  // namespace

void Divergence::send_digests() {
  if (context_.now() < next_send_) return;
  next_send_ = context_.now() + context_.options.timings.digests;
  std::vector<Writer> payloads(peers_.size());
  for (Replica* replica : replicas_.all()) {
    const auto [index, digest] = context_.applier.digest(replica->shard);
    for (const raft::ReplicaId id : raft::members(replica->core.conf()))
      if (const auto peer = topology_.peer_of(id))
        payloads[*peer].u16(replica->shard.value()).u64(raft::raw(index)).u64(digest.high).u64(digest.low);
    judge(*replica);  // the wait for a majority may have timed out
    // Another replica may have been released or confirmed, and could serve.
    if (!replica->fenced.empty()) replicas_.transfer(*replica);
  }
  for (const std::size_t peer : peers_.others())
    if (!payloads[peer].str().empty()) peers_.send(peer, FrameKind::kDigests, payloads[peer].str(), true);
}

Result<> Divergence::on_digests(std::size_t peer, std::string_view payload) {
  if (payload.size() % kSampleBytes != 0)
    return fail(Code::kProtocol, "digests: invalid length of {} bytes", payload.size());
  for (Reader in(payload); !in.empty();) {
    Replica* replica = replicas_.find(ShardId{in.u16()});
    const Sample sample{.index = raft::Index{in.u64()}, .digest = {.high = in.u64(), .low = in.u64()}};
    if (!replica) continue;
    for (const raft::ReplicaId id : raft::members(replica->core.conf()))
      if (topology_.peer_of(id) == peer) shards_[replica->shard.value()].received[id] = sample;
    compare(*replica);
  }
  return {};
}

void Divergence::compare(Replica& replica) {
  Shard& state = shards_[replica.shard.value()];
  bool compared = false;
  std::erase_if(state.received, [&](const auto& entry) {
    const auto& [id, sample] = entry;
    if (sample.index > context_.applier.applied(replica.shard)) return false;
    const auto ours = context_.applier.digest_at(replica.shard, sample.index);
    if (!ours) return true;  // too old; the next sample will do
    counters().digests_compared.add();
    state.votes.compared(id, sample.index, *ours, sample.digest, context_.now());
    compared = true;
    return true;
  });
  if (compared) judge(replica);
}

void Divergence::judge(Replica& replica) {
  if (fences_.has(replica, Fences::kNewerEntry) || fences_.has(replica, Fences::kUnreadable)) return;
  Shard& state = shards_[replica.shard.value()];
  const std::vector<raft::ReplicaId>& voters = replica.core.conf().voters;
  const auto differences = state.votes.differences(voters);
  if (fences_.has(replica, Fences::kDisputed)) {
    if (voters.size() > 1 && state.votes.agreeing(voters, replica.core.self(), state.fenced_at) > voters.size() / 2)
      return lift(replica, "a majority agrees with this replica");
    if (differences.size() > voters.size() / 2 && !fences_.has(replica, Fences::kOutvoted))
      fences_.raise(replica, Fences::kOutvoted, replica.fenced);
    return;
  }
  if (std::exchange(state.differences, differences.size()) != differences.size()) {
    for (const DigestVotes::Difference& one : differences)
      log::error("raft.digest_mismatch",
                 "shard={} index={} {}={} {}={} Two replicas have different state after applying the same entries, "
                 "which indicates a memory, disk or software fault. A replica that differs from the majority stops "
                 "serving the shard and logs recovery steps",
                 replica.shard.value(), raft::raw(one.index), context_.options.label, one.ours.hex(),
                 topology_.label_of(one.peer), one.theirs.hex());
    count();
  }
  if (differences.empty() || state.released) return;
  const Timings& timings = context_.options.timings;
  const auto verdict =
      state.votes.verdict(voters, replica.core.self(), context_.now(), 2 * timings.digests + timings.election_max);
  if (verdict == DigestVotes::Verdict::kOdd || verdict == DigestVotes::Verdict::kNoMajority)
    fence(replica, differences);
}

void Divergence::fence(Replica& replica, const std::vector<DigestVotes::Difference>& differences) {
  const ShardId shard = replica.shard;
  const std::size_t voters = replica.core.conf().voters.size();
  const bool outvoted = differences.size() > voters / 2;
  const DigestVotes::Difference& first = differences.front();
  const std::string other = topology_.label_of(first.peer);
  const std::string remedy =
      outvoted ? "The other replicas form a majority: stop this node, run `kraken repair --set-aside --data "
                 "<metadata.path>` and start it with --replace"
               : fmt::format(
                     "No majority is known to agree, so no replica serves the shard. If you trust one replica, POST "
                     "/raft/release?shard={} to its node's admin port, then repair the other nodes",
                     shard.value());
  const std::string reason = fmt::format(
      "its rows differ from those of {} of {} replicas since index {} ({} here, {} on {}). {}", differences.size(),
      voters, raft::raw(first.index), first.ours.hex(), first.theirs.hex(), other, remedy);
  log::error("raft.fenced", "shard={} index={} ours={} theirs={} from={} This replica no longer serves the shard: {}",
             shard.value(), raft::raw(first.index), first.ours.hex(), first.theirs.hex(), other, reason);
  shards_[shard.value()].fenced_at = first.index;
  kv::Batch batch;
  batch.put(kv::Family::kRaft, fence_key(shard), encode_fence(shard, reason));
  if (!mutant(Mutant::kFenceNotStored)) context_.persist(std::move(batch));
  fences_.raise(replica, Fences::kDisputed, reason);
  if (outvoted) fences_.raise(replica, Fences::kOutvoted, reason);
}

void Divergence::restore_fence(Replica& replica, const std::string& reason) {
  log::error("raft.fenced", "shard={} This replica still does not serve the shard: {}", replica.shard.value(), reason);
  shards_[replica.shard.value()].fenced_at = replica.applied;
  fences_.raise(replica, Fences::kDisputed, reason);
}

void Divergence::lift(Replica& replica, std::string_view why) {
  kv::Batch batch;
  batch.erase(kv::Family::kRaft, fence_key(replica.shard));
  context_.persist(std::move(batch));
  fences_.lift(replica, {Fences::kDisputed, Fences::kOutvoted}, why);
}

bool Divergence::release(ShardId shard) {
  Replica* replica = replicas_.find(shard);
  if (!replica || replica->fenced.empty() || fences_.has(*replica, Fences::kNewerEntry) ||
      fences_.has(*replica, Fences::kUnreadable))
    return false;
  shards_[shard.value()].released = true;
  lift(*replica, "released by an operator");
  return true;
}

void Divergence::reset(Replica& replica, std::string_view why) {
  forget(replica.shard);
  if (fences_.has(replica, Fences::kDisputed)) lift(replica, why);
}

void Divergence::forget(ShardId shard) {
  shards_[shard.value()] = {};
  count();
}

void Divergence::count() const {
  const auto differing = std::ranges::count_if(shards_, [](const Shard& state) { return state.differences > 0; });
  counters().digest_mismatch.set(static_cast<double>(differing));
}

}  // namespace kraken::group
