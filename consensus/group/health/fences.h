#pragma once
// Stops a replica from serving while its rows cannot be trusted or cannot advance. A fenced replica still votes and
// keeps its log, because the others may need it for a quorum.

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/replication/replica_set.h"

namespace kraken::group {

class Fences {
 public:
  enum Cause : std::uint8_t {
    kNewerEntry,  // the next entry needs a newer binary
    kUnreadable,  // the next entry needs a corrupt row
    kOutvoted,    // its state digest differs from the majority's
    kDisputed,    // digests differ and no majority is known; it may lead, so that lagging replicas can break the tie
    kCauses,
  };

  /// `fenced` is called when a replica stops serving.
  Fences(Context& context, ReplicaSet& replicas, std::function<void(Replica&)> fenced)
      : context_(context), replicas_(replicas), fenced_(std::move(fenced)), shards_(context.groups()) {}

  bool has(const Replica& replica, Cause cause) const { return !shards_[replica.shard.value()].reasons[cause].empty(); }
  void raise(Replica& replica, Cause cause, std::string reason);
  void lift(Replica& replica, std::initializer_list<Cause> causes, std::string_view why);
  /// Fences for kNewerEntry. Nothing is stored, since the next start may be of a newer binary.
  void halt(Replica& replica, const std::string& why);
  /// Lets a fenced replica lead briefly if no other can be elected.
  void break_deadlocks();
  void on_destroying(const Replica& replica);

 private:
  struct Shard {
    std::array<std::string, kCauses> reasons;
    MonotonicTime may_lead_until{};
  };
  bool must_not_lead(const Replica& replica) const;
  void update(Replica& replica);
  void count() const;

  Context& context_;
  ReplicaSet& replicas_;
  const std::function<void(Replica&)> fenced_;
  std::vector<Shard> shards_;
};

}  // namespace kraken::group
