#include "consensus/group/health/lost_syncs.h"

#include "consensus/group/mutants.h"
#include "src/base/fatal.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

LogEnd log_end_of(const Replica& replica) {
  const auto view = replica.core.view();
  return {.shard = replica.shard, .replica = replica.core.self(), .term = view.term, .last = view.last};
}

}  // namespace

void LostSyncs::on_peer_up(std::size_t peer) {
  std::vector<LogEnd> ends;
  for (const Replica* replica : replicas_.all())
    if (!replica->stopped) ends.push_back(log_end_of(*replica));
  if (!ends.empty()) peers_.send(peer, FrameKind::kLogEnds, encode(ends));
  send_evidence(peer);
}

Result<> LostSyncs::on_log_ends(std::size_t peer, std::string_view payload) {
  KR_TRY(const std::vector<LogEnd> ends, decode_log_ends(payload));
  for (const LogEnd& end : ends) {
    const Replica* replica = replicas_.find(end.shard);
    if (!replica || topology_.peer_of(end.replica) != peer) continue;
    for (const raft::Core::Peer& follower : replica->core.peers()) {
      const LogEnd acknowledged{
          .shard = end.shard, .replica = follower.id, .term = replica->core.view().term, .last = follower.match};
      if (!has_forgotten(end, acknowledged)) continue;
      log::error("raft.forgotten", "peer={} shard={} acknowledged={} last={} The peer's disk lost synced writes",
                 peers_[peer].label, end.shard.value(), raft::raw(acknowledged.last), raft::raw(end.last));
      evidence_.insert_or_assign(peer, acknowledged);
      send_evidence(peer);
      return {};  // one shard is proof enough
    }
  }
  return {};
}

/// Repeated on every connection, because the current one may still lead to the peer's previous process. The peer checks
/// the evidence against its own log, so outdated evidence is harmless.
void LostSyncs::send_evidence(std::size_t peer) {
  const auto found = evidence_.find(peer);
  if (found == evidence_.end() || !peers_.can_send(peer)) return;
  peers_.send(peer, FrameKind::kAcknowledged, encode(std::vector{found->second}));
  if (mutant(Mutant::kLostSyncReportedOnce)) evidence_.erase(found);
}

Result<> LostSyncs::on_acknowledged(std::size_t peer, std::string_view payload) const {
  KR_TRY(const std::vector<LogEnd> all, decode_log_ends(payload));
  for (const LogEnd& acknowledged : all) {
    const Replica* replica = replicas_.find(acknowledged.shard);
    if (!replica) continue;
    const LogEnd end = log_end_of(*replica);
    if (has_forgotten(end, acknowledged))
      end_process(kLostSynced,
                  fmt::format("shard {} acknowledged index {} to {}, but its log ends at {}", end.shard.value(),
                              raft::raw(acknowledged.last), peers_[peer].label, raft::raw(end.last)));
  }
  return {};
}

}  // namespace kraken::group
