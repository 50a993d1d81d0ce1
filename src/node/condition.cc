// How this node is, in the words that /readyz, /status, systemd and the log give.

#include <algorithm>
#include <set>

#include "src/admin/problems.h"
#include "src/node/impl.h"

namespace kraken::node {

std::vector<Node::Impl::FullDisk> Node::Impl::full_disks() const {
  std::vector<FullDisk> full;
  if (const group::DiskStatus disk = groups_->disk(); disk.full)
    full.push_back({config_.metadata.path, "metadata.reserve", "the other nodes lead its shards", disk.others_lead});
  if (const blobs::Room room = blobs_->room(); room != blobs::Room::kHere)
    full.push_back(
        {config_.blobs.path, "blobs.reserve", "uploads go to the other nodes", room == blobs::Room::kElsewhere});
  return full;
}

/// A node whose disk is full is one that a balancer had better pass over while another has room. Where none has, pulls
/// are better than nothing: then it is ready, and takes no pushes.
std::string Node::Impl::not_ready() const {
  if (stopping_) return "the node is stopping";
  if (!listening_) return "the node is starting";
  std::string waits_for = groups_->not_ready();
  if (waits_for.empty()) {
    if (gate_ && gate_->shared_state().empty()) return "users and permissions are not loaded yet";
    for (const FullDisk& disk : full_disks())
      if (disk.others_have_room)
        return fmt::format("the disk of {} is full, below {}: {}. Free some space", disk.path, disk.reserve,
                           disk.instead);
    return backend_reach_ ? backend_reach_->not_ready() : std::string();
  }
  std::string absent;
  for (const group::PeerStatus& peer : groups_->peers()) {
    if (peer.up || !peer.way.empty() || waits_for.find(peer.label) != std::string::npos) continue;
    absent += fmt::format("{}{} ({})", absent.empty() ? "" : ", ", peer.label,
                          peer.refused.empty() ? ring_.host_of(peer.label).value_or("") : peer.refused);
  }
  return absent.empty() ? waits_for : fmt::format("{}; not connected to {}", waits_for, absent);
}

std::string Node::Impl::takes_no_pushes() const {
  for (const FullDisk& disk : full_disks())
    if (!disk.others_have_room)
      return fmt::format(
          "pushes are refused: the disk of {} is full, below {}, and the other nodes have no space either. Free some "
          "space",
          disk.path, disk.reserve);
  // Too few disks can be reached for a blob: after the loss of most nodes for instance, when what is left may serve
  // what it has.
  const auto ring = ring_.get();
  const std::size_t quorum = std::min<std::size_t>(config_.hashring.max_replica, ring->size()) / 2 + 1;
  std::size_t reached = 0;
  std::string silent;
  for (const ring::Member& member : ring->members()) {
    if (liveness_->up(member.label)) {
      ++reached;
    } else {
      silent += (silent.empty() ? "" : ", ") + member.label;
    }
  }
  if (reached >= quorum) return {};
  return fmt::format(
      "pushes are refused: each blob must be written to {} disks, but these nodes are unreachable: {}. Start them. To "
      "replace a permanently lost node, start an empty one with its label and run `kraken repair replace LABEL`",
      quorum, silent);
}

admin::Condition Node::Impl::condition() const {
  std::set<std::string> problems;
  for (const auto& some : {tasks_->failures(), notifier_->failures(), blobs_->losses(),
                           backends_ ? backends_->setup_failures() : std::vector<std::string>()})
    problems.insert(some.begin(), some.end());
  return {.not_ready = not_ready(),
          .takes_no_pushes = takes_no_pushes(),
          .disks = {{"metadata", config_.metadata.path, config_.metadata.reserve, groups_->disk().full},
                    {"blobs", config_.blobs.path, config_.blobs.reserve, blobs_->room() != blobs::Room::kHere}},
          .backends = write_back_ ? write_back_->failing() : std::map<std::string, std::string>{},
          .remotes = replication_ ? replication_->states() : std::vector<remotes::RemoteState>{},
          .conflicts = conflicts_.latest(),
          .certificate = certificates_->problem(),
          .users_file = gate_ ? gate_->users_problem() : "",
          .audit_log = gate_ ? gate_->audit_problem() : "",
          .open_peers = std::string(gate_ && !checks_peers_ ? admin::kOpenPeers : ""),
          .foreign_backends = purge_->foreign(),
          .content_problems = {problems.begin(), problems.end()}};
}

}  // namespace kraken::node
