#include "consensus/group/membership/formation.h"

#include <algorithm>

#include "consensus/group/mutants.h"
#include "consensus/group/replica.h"
#include "consensus/raft/quorum.h"
#include "src/base/log.h"

namespace kraken::group {

std::size_t Formation::founder() const {
  const std::vector<Member>& nodes = topology_.hashstate();
  const Order& order = context_.options.order;
  return peers_.find(order ? order(nodes, "shard/sys").front() : std::ranges::min(nodes, {}, &Member::label).label)
      .value();
}

void Formation::heard_of_cluster(const Incarnation& cluster_id, std::uint64_t recovery_epoch) {
  if (topology_.formed() || cluster_id.empty()) return;
  must_join_ = true;
  recovery_epoch_ = std::max(recovery_epoch_, recovery_epoch);
}

void Formation::advance() {
  if (topology_.formed() || must_join_ || joining_ || pledging_) return;
  const std::size_t peer = founder();
  if (peer == peers_.self()) return found();
  if (peers_.can_send(peer)) pledge_to(peer);
}

void Formation::pledge_to(std::size_t peer) {
  const Incarnation incarnation = *peers_[peer].outbound;
  if (pledge_ == incarnation || mutant(Mutant::kPledgeNotStored))
    return peers_.send(peer, FrameKind::kPledge, incarnation.view());
  if (pledge_) {
    log::error(
        "raft.formation",
        "This node already agreed to form a cluster with a different metadata directory of {} ({}). If that directory "
        "is permanently lost and no node has data yet, empty the metadata directories of all nodes and restart them",
        peers_[peer].label, pledge_->hex());
    return;
  }
  pledging_ = true;
  kv::Batch batch;
  batch.put(kv::Family::kRaft, pledge_key(), std::string(incarnation.view()));
  context_.persist(std::move(batch), [this, incarnation] {
    pledging_ = false;
    pledge_ = incarnation;
    advance();
  });
}

Result<> Formation::on_pledge(std::size_t peer, std::string_view payload) {
  if (payload.size() != 16) return fail(Code::kProtocol, "pledge: invalid length of {} bytes", payload.size());
  if (topology_.formed()) {
    topology_.send_state(peer);
    return {};
  }
  if (Incarnation::from(payload) != context_.identity.incarnation || founder() != peers_.self() ||
      !peers_[peer].inbound)
    return fail(Code::kProtocol, "received a cluster formation pledge meant for another node");
  pledges_[peers_[peer].label] = *peers_[peer].inbound;
  advance();
  return {};
}

void Formation::found() {
  pledges_[context_.options.label] = context_.identity.incarnation;
  std::vector<AdoptRing::Node> nodes;
  for (const WishNode& node : wish_of(topology_.hashstate())) {
    const auto pledged = pledges_.find(node.label);
    if (pledged == pledges_.end()) return;
    nodes.push_back({.node = node, .incarnation = pledged->second});
  }
  Incarnation cluster_id = context_.identity.incarnation;  // has more entropy than the generator's seed
  for (std::uint8_t& byte : cluster_id.bytes) byte ^= static_cast<std::uint8_t>(context_.rng.next());
  const auto voters = static_cast<std::uint16_t>(std::max<std::size_t>(context_.options.replicas, 1));
  SystemState state =
      found_cluster(cluster_id, context_.identity.incarnation, context_.options.shards, voters, std::move(nodes));
  state.feature_version = context_.tuning.known_version;
  for (const std::size_t peer : peers_.others())
    state.feature_version = std::min(state.feature_version, peers_[peer].version);
  if (mutant(Mutant::kFormsBeforeSync)) peers_.broadcast(FrameKind::kSystemState, encode(state));
  join(state);
}

Result<> Formation::on_state(std::string_view payload) {
  KR_TRY(SystemState state, decode_system_state(payload));
  if (topology_.formed()) {
    if (state.cluster_id != topology_.state().cluster_id)
      return fail(Code::kProtocol, "received the state of another cluster");
    topology_.update(std::move(state));
    return {};
  }
  heard_of_cluster(state.cluster_id, state.recovery_epoch);
  if (joining_) {
    // It may be newer than the state being written, and is not sent again.
    context_.persist({}, [this, state] { topology_.update(state); });
    return {};
  }
  if (!state.has(context_.options.label, context_.identity.incarnation)) return {};  // not admitted yet
  if (state.shards != context_.options.shards)
    return fail(Code::kProtocol, "received cluster state with a different shard count ({})", state.shards);
  if (state.epoch == 1 && state.founder != context_.identity.incarnation && pledge_ != state.founder)
    return fail(Code::kProtocol, "received initial cluster state from an unexpected founding node");
  join(state);
  return {};
}

/// Founding members start with their replicas. Later ones receive them from the shards' leaders.
void Formation::join(const SystemState& state) {
  joining_ = true;
  kv::Batch batch;
  batch.put(kv::Family::kRaft, system_copy_key(), encode(state));
  if (recovery_epoch_ > topology_.recovery_epoch())
    batch.put(kv::Family::kRaft, recovery_key(), encode_recovery_epoch(recovery_epoch_));
  if (state.epoch == 1) {
    batch.append(first_replicas(state, state.member(context_.options.label, context_.identity.incarnation)->member,
                                context_.options.order));
  } else {
    batch.put(kv::Family::kRaft, filling_key(), "");
  }
  context_.persist(std::move(batch), [this, state] {
    joining_ = false;
    filling_ = state.epoch != 1;
    log::info(filling_ ? "raft.joined" : "raft.formed", "cluster={} epoch={} members={} shards={}",
              state.cluster_id.hex(), state.epoch, state.ring().size(), state.shards);
    topology_.join(state, recovery_epoch_);
    if (const auto loaded = replicas_.load(); !loaded)
      return log::error("raft.formation", "error=\"{}\"", loaded.error().to_string());
    replicas_.start();
  });
}

Formation::Progress Formation::progress() const {
  Progress shards;
  for (std::uint16_t shard = 0; shard < context_.groups(); ++shard) {
    if (!topology_.belongs_here(ShardId{shard})) continue;
    ++shards.wanted;
    const Replica* replica = replicas_.find(ShardId{shard});
    if (replica && replica->caught_up && raft::contains(replica->core.conf().voters, replica->core.self()))
      ++shards.present;
  }
  return shards;
}

void Formation::check_filled() {
  if (!filling_ || topology_.self_member() == 0) return;
  const Progress shards = progress();
  if (shards.present < shards.wanted) return;
  filling_ = false;
  log::info("raft.filled", "shards={}", shards.present);
  kv::Batch batch;
  batch.erase(kv::Family::kRaft, filling_key());
  context_.persist(std::move(batch));
}

}  // namespace kraken::group
