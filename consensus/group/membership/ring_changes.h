#pragma once
// Prepares the commands that change group 0's state: adopting a hashstate, replacing a node's directory, and raising
// the cluster version. adoption.h has the rules for the first two.

#include <string>

#include "consensus/group/membership/admission.h"
#include "consensus/group/requests/shard_client.h"

namespace kraken::group {

class RingChanges {
 public:
  RingChanges(Context& context, const Peers& peers, const Topology& topology, const Connectivity& connectivity,
              Admission& admission, ReplicaSet& replicas, ShardClient& client)
      : context_(context),
        peers_(peers),
        topology_(topology),
        connectivity_(connectivity),
        admission_(admission),
        replicas_(replicas),
        client_(client) {}

  /// Acts only on the leader of group 0.
  void check_adoption();
  /// See Node::force_adoption.
  void force_adoption() { force_until_ = context_.now() + std::chrono::seconds(30); }
  const std::string& adoption_waits_for() const { return waits_for_; }
  bool adoption_pending() const { return adopting_ || !waits_for_.empty(); }

  /// See Node::replace.
  Result<Replace> replacement(const std::string& label) const;
  /// Proposes replacements for nodes that run with --replace.
  void check_replacements();

  Rollout rollout() const;
  bool is_claimed(const std::string& label) const { return admission_.claimant(label).has_value(); }
  /// kConflict names the nodes that are not known to support the version.
  Result<RaiseVersion> raise_version(std::uint32_t version) const;

 private:
  Rollout rollout_to(std::uint32_t version) const;

  Context& context_;
  const Peers& peers_;
  const Topology& topology_;
  const Connectivity& connectivity_;
  Admission& admission_;
  ReplicaSet& replicas_;
  ShardClient& client_;
  std::string waits_for_;
  bool adopting_ = false;
  MonotonicTime force_until_{}, next_replacement_{};
};

}  // namespace kraken::group
