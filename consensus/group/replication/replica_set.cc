#include "consensus/group/replication/replica_set.h"

#include <algorithm>
#include <utility>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"
#include "consensus/group/replica.h"
#include "consensus/raft/quorum.h"
#include "src/base/assert.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr std::size_t kEntryOverhead = 64;
constexpr std::size_t kApplyCopyBytes = std::size_t{8} << 20;
constexpr Duration kAbandonedAfter = std::chrono::seconds(10);

}  // namespace

raft::Index LogSizes::suffix(std::uint64_t entries_max, std::uint64_t bytes_max) const {
  std::uint64_t kept = 0, total = 0;
  for (auto size = sizes_.rbegin(); size != sizes_.rend() && kept < entries_max; ++size, ++kept) {
    total += *size;
    if (total > bytes_max) break;
  }
  return first_ + (sizes_.size() - kept);
}

void LogSizes::reset(raft::Index first) {
  first_ = first;
  sizes_.clear();
  bytes_ = 0;
}

void LogSizes::append(std::size_t payload_bytes) {
  sizes_.push_back(static_cast<std::uint32_t>(payload_bytes + kEntryOverhead));
  bytes_ += sizes_.back();
}

void LogSizes::drop_from(raft::Index index) {
  for (; !sizes_.empty() && first_ + sizes_.size() > index; sizes_.pop_back()) bytes_ -= sizes_.back();
}

void LogSizes::drop_before(raft::Index index) {
  for (; !sizes_.empty() && first_ < index; sizes_.pop_front()) {
    bytes_ -= sizes_.front();
    first_ = first_ + 1;
  }
}

ReplicaSet::ReplicaSet(Context& context, Peers& peers, const Topology& topology, Listener& listener)
    : context_(context),
      peers_(peers),
      topology_(topology),
      listener_(listener),
      slots_(context.groups()),
      deadlines_(context.groups(), MonotonicTime::max()) {}

Result<> ReplicaSet::load() {
  for (std::uint16_t i = 0; i < slots_.size(); ++i) {
    const ShardId shard{i};
    KR_TRY(slots_[i].min_sequence, load_tombstone(context_.store, shard));
    KR_TRY(const auto id, load_replica(context_.store, shard));
    if (!id) continue;
    KR_TRY(LoadedLog loaded, load_log(context_.store, shard));
    loaded.boot.self = *id;
    loaded_.emplace(shard, std::move(loaded));
  }
  return {};
}

void ReplicaSet::start() {
  context_.read_clock();
  for (auto& [shard, loaded] : loaded_) start(shard, std::move(loaded));
  loaded_.clear();
}

Replica& ReplicaSet::start(ShardId shard, LoadedLog loaded) {
  loaded.boot.boot_time = context_.now();
  const auto& ranked = topology_.target(shard).voters;
  raft::Options options = context_.tuning.raft;
  options.heartbeat = context_.options.timings.beat;
  options.election_min = context_.options.timings.election_min;
  options.election_max = context_.options.timings.election_max;
  options.election_rank =
      static_cast<std::uint32_t>(std::ranges::find(ranked, raft::member_of(loaded.boot.self)) - ranked.begin());
  options.max_uncommitted_bytes = context_.options.limits.uncommitted_bytes;
  auto& owner = slots_[shard.value()].replica;
  owner = std::make_unique<Replica>(
      shard, raft::Core(group_of(shard), loaded.boot, options, LoadedTerms(loaded), context_.rng.next()));
  Replica& replica = *owner;
  all_.insert(std::ranges::lower_bound(all_, shard, {}, &Replica::shard), &replica);
  deadlines_[shard.value()] = replica.core.deadline();
  replica.applied = loaded.applied.index;
  replica.led = context_.now();
  replica.log.reset(loaded.boot.first);
  for (const std::uint32_t bytes : loaded.bytes) replica.log.append(bytes);
  context_.applier.restore(shard, {});
  if (context_.observer) context_.observer->started(shard, replica.core);
  listener_.on_started(replica, loaded);
  set_readable(shard, raft::raw(replica.applied) != 0 && replica.fenced.empty());
  if (all_barred_) step(replica, raft::in::StorageSick{true});
  return replica;
}

Replica* ReplicaSet::recipient(const raft::Hdr& header, bool from_leader) {
  const std::uint32_t self = topology_.self_member();
  if (self == 0 || raft::member_of(header.to) != self) return nullptr;
  const ShardId shard = shard_of(header.group);
  const Slot& slot = slots_[shard.value()];
  if (slot.replica && slot.replica->core.self() == header.to) return slot.replica.get();
  const std::uint64_t sequence = raft::sequence_of(header.to);
  if (!from_leader || slot.destroying || (sequence < slot.min_sequence && !mutant(Mutant::kTombstoneIgnored)))
    return nullptr;
  if (slot.replica) {
    // A shard has at most one replica per node, so a newer ID proves that the older one was removed.
    if (sequence > raft::sequence_of(slot.replica->core.self())) destroy(*slot.replica, sequence);
    return nullptr;
  }
  log::info("raft.replica_made", "shard={} replica={}", shard.value(), raft::raw(header.to));
  kv::Batch batch;
  batch.put(kv::Family::kRaft, replica_key(shard), encode_replica(shard, header.to));
  context_.persist(std::move(batch));  // precedes all of the replica's own writes
  LoadedLog empty;
  empty.boot.self = header.to;
  return &start(shard, std::move(empty));
}

void ReplicaSet::destroy(Replica& replica, std::uint64_t min_sequence) {
  const ShardId shard = replica.shard;
  KR_ASSERT(min_sequence > raft::sequence_of(replica.core.self()));
  log::info("raft.replica_gone", "shard={} replica={}", shard.value(), raft::raw(replica.core.self()));
  counters().replicas_destroyed.add();
  replica.alive->store(false);
  set_readable(shard, false);
  if (std::exchange(replica.serving, false)) listener_.on_serving_changed(replica);
  std::erase(all_, &replica);
  listener_.on_destroying(replica);
  Slot& slot = slots_[shard.value()];
  slot.min_sequence = min_sequence;
  slot.destroying = true;
  slot.replica.reset();
  deadlines_[shard.value()] = MonotonicTime::max();
  // Pass through both queues, so that no earlier write can follow the deletion.
  submit();
  context_.applier.abandon(shard, [this, shard, min_sequence] {
    context_.log.put(destroy_rows(shard, min_sequence), [this, shard] {
      context_.applier.restore(
          shard, [this, shard] { context_.post([this, shard] { slots_[shard.value()].destroying = false; }); });
    });
  });
}

Replica* ReplicaSet::find(ShardId shard, raft::ReplicaId id) const {
  Replica* replica = find(shard);
  return replica && replica->core.self() == id ? replica : nullptr;
}

std::vector<std::size_t> ReplicaSet::connected_peers(const Replica& replica) const {
  std::vector<std::size_t> found;
  for (const raft::ReplicaId id : raft::members(replica.core.conf()))
    if (const auto peer = topology_.peer_of(id); peer && peers_.connected(*peer)) found.push_back(*peer);
  return found;
}

Duration ReplicaSet::staleness(const Replica& replica) const {
  const MonotonicTime now = context_.clock.monotonic();
  if (!replica.leads()) return replica.heard == MonotonicTime::min() ? Duration::max() : now - replica.heard;
  // A leader was up to date when a quorum last responded.
  std::vector<MonotonicTime> contacts;
  for (const raft::Core::Peer& peer : replica.core.peers())
    if (peer.voter) contacts.push_back(peer.last_contact);
  if (contacts.empty()) return Duration::zero();
  std::ranges::sort(contacts);
  return std::clamp(now - contacts[contacts.size() / 2], Duration::zero(),
                    context_.options.timings.election_max + context_.election_grace());
}

Report ReplicaSet::report() const {
  Report counts;
  counts.replicas = static_cast<std::uint32_t>(all_.size());
  // An empty replica that its leader has abandoned must not block other moves to this node.
  for (const Replica* replica : all_)
    if (!replica->caught_up && raft::raw(replica->applied) == 0 && context_.now() - replica->led < kAbandonedAfter)
      ++counts.snapshots;
  return counts;
}

void ReplicaSet::set_readable(ShardId shard, bool readable) {
  if (readable != (read_epoch(shard) != 0))
    slots_[shard.value()].read_epoch.store(readable ? ++read_epochs_ : 0, std::memory_order_release);
}

void ReplicaSet::step(Replica& replica, raft::Input&& input) {
  if (replica.stopped) {
    deadlines_[replica.shard.value()] = MonotonicTime::max();
    return;
  }
  if (context_.observer) [[unlikely]] {
    replica.core.step(input, context_.now(), output_);
    context_.observer->stepped(replica.shard, input, output_, replica.core);
  } else {
    replica.core.step(std::move(input), context_.now(), output_);
  }
  deadlines_[replica.shard.value()] = replica.core.deadline();
  if (output_.persist_seq != 0) queue_write(replica);
  for (const raft::Message& message : output_.send_now) send(message);
  for (raft::Output::Gated& gated : output_.send_after) {
    if (mutant(Mutant::kGatedEarly)) send(gated.m);
    replica.gated.push_back(std::move(gated));
  }
  listener_.on_stepped(replica, output_, queue_apply(replica));
  track_role(replica);
}

void ReplicaSet::queue_write(Replica& replica) {
  if (output_.truncate_from) replica.log.drop_from(*output_.truncate_from);
  for (const raft::Entry& entry : output_.append) replica.log.append(entry.bytes());
  writes_.push_back({.shard = replica.shard,
                     .seq = output_.persist_seq,
                     .hard_state = output_.hard_state,
                     .truncate_from = output_.truncate_from,
                     .append = std::move(output_.append)});
}

Applier::Job* ReplicaSet::queue_apply(const Replica& replica) {
  if (raft::raw(output_.commit_from) == 0) return nullptr;
  jobs_.push_back(
      {.shard = replica.shard, .from = output_.commit_from, .to = output_.commit_to, .entries = {}, .waiting = {}});
  Applier::Job& job = jobs_.back();
  replica.core.copy_tail(job.from, job.to, kApplyCopyBytes, job.entries);
  return &job;
}

void ReplicaSet::track_role(Replica& replica) {
  // A leader that steps down may have lacked a quorum for an election timeout.
  if (output_.became_leader == false)
    replica.heard = context_.now() - context_.options.timings.election_min - context_.election_grace();
  if (const auto& change = output_.leader_changed) {
    replica.led = context_.now();
    counters().leader_changes.add();
    log::debug("raft.leader", "shard={} term={} leader={}", replica.shard.value(), raft::raw(change->term),
               change->leader ? raft::raw(*change->leader) : 0);
  }
  if (const auto& conflict = output_.conflict) {
    log::error("raft.diverged",
               "shard={} index={} our_term={} their_term={} This replica's state differs from its leader's; it has "
               "stopped. Stop the node, move its metadata directory aside and start it with --replace",
               replica.shard.value(), raft::raw(conflict->index), raft::raw(conflict->ours),
               raft::raw(conflict->theirs));
    replica.stopped = true;
  }
  if (!output_.became_leader && raft::raw(output_.commit_from) == 0) return;
  const auto view = replica.core.view();
  if (std::exchange(replica.serving, view.serving) == view.serving) return;
  if (replica.shard == kSystemShard)
    log::info("raft.serving", "shard=0 leader={} term={}", view.serving, raft::raw(view.term));
  listener_.on_serving_changed(replica);
}

void ReplicaSet::send(const raft::Message& message) {
  const auto peer = topology_.peer_of(raft::header(message).to);
  if (!peer || !peers_.can_send(*peer)) return;
  if (context_.observer) context_.observer->sent(message);
  peers_.queue(*peer, message);
}

void ReplicaSet::step_timers() {
  const MonotonicTime now = context_.now();
  for (std::size_t shard = 0; shard < deadlines_.size(); ++shard)
    if (deadlines_[shard] <= now) step(*slots_[shard].replica, raft::in::Timer{context_.election_grace()});
}

void ReplicaSet::on_persisted(ShardId shard, raft::Seq seq) {
  Replica* replica = find(shard);
  if (!replica) return;
  for (auto& gated = replica->gated; !gated.empty() && gated.front().after <= seq; gated.pop_front())
    send(gated.front().m);
  step(*replica, raft::in::Persisted{seq});
}

void ReplicaSet::on_applied(Replica& replica, raft::Index upto) {
  replica.applied = std::max(replica.applied, upto);
  step(replica, raft::in::Applied{upto});
  if (replica.caught_up) return;
  const auto view = replica.core.view();
  replica.caught_up = view.leader && replica.applied >= view.commit;
  if (replica.caught_up && replica.fenced.empty()) set_readable(replica.shard, true);
}

void ReplicaSet::on_peer_down(std::size_t peer) {
  for (Replica* replica : all_)
    if (const auto leader = replica->core.leader(); leader && topology_.peer_of(*leader) == peer)
      step(*replica, raft::in::PeerDown{*leader});
}

void ReplicaSet::submit() {
  if (!writes_.empty()) context_.log.submit(std::exchange(writes_, {}));
  if (!jobs_.empty()) context_.applier.submit(std::exchange(jobs_, {}));
}

void ReplicaSet::transfer(Replica& replica, raft::ReplicaId to) {
  counters().transfers.add();
  step(replica, raft::in::Transfer{to});
  context_.request_turn();
}

void ReplicaSet::transfer(Replica& replica, std::string_view label) {
  std::optional<raft::Core::Peer> best;
  for (const raft::Core::Peer& follower : replica.core.peers()) {
    const auto peer = topology_.peer_of(follower.id);
    if (!follower.voter || !peer || !peers_.can_send(*peer) || peers_[*peer].aside) continue;
    if (!label.empty() && peers_[*peer].label != label) continue;
    if (!best || follower.match > best->match) best = follower;
  }
  if (best) transfer(replica, best->id);
}

void ReplicaSet::set_barred(Replica& replica, bool barred) {
  replica.barred = barred;
  step(replica, raft::in::StorageSick{barred || all_barred_});
}

void ReplicaSet::set_all_barred(bool barred) {
  if (std::exchange(all_barred_, barred) == barred) return;
  for (Replica* replica : all_) set_barred(*replica, replica->barred);
}

}  // namespace kraken::group
