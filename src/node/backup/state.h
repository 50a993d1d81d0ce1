#pragma once
// What all nodes know about backups: one JSON setting of the system shard, changed by compare-and-swap.
// Times are Unix seconds. Threads: any.

#include <functional>
#include <mutex>

#include "src/node/backup/records.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/settings.h"

namespace kraken::backup {

/// Allows one operation at a time in the cluster.
struct Lease {
  std::string operation = {};
  std::string node = {};
  std::uint64_t since = 0;
  std::uint64_t expires = 0;  // in seconds of the system shard's replicated time
  bool pauses_deletion = false;
  bool cancelled = false;

  void fields(this auto& s, const auto& each) {
    each("operation", s.operation);
    each("node", s.node);
    each("since", s.since);
    each("expires", s.expires);
    each("pauses_deletion", s.pauses_deletion);
    each("cancelled", s.cancelled);
  }
};

/// A recovery: from the first restore of another cluster's backup until `kraken backup resume`.
struct Restoring {
  std::string id = {};
  std::uint64_t since = 0;
  bool complete = false;
  bool is_rehearsal = false;               // the other cluster may still run
  bool knows_backends = false;             // as in the backup's Summary
  std::string settings_of = {};            // the backup whose users and permissions were merged
  std::vector<std::string> restored = {};  // the --repo patterns that `id` has been restored for

  void fields(this auto& s, const auto& each) {
    each("id", s.id);
    each("since", s.since);
    each("complete", s.complete);
    each("is_rehearsal", s.is_rehearsal);
    each("knows_backends", s.knows_backends);
    each("settings_of", s.settings_of);
    each("restored", s.restored);
  }
};

struct Failure {
  std::string operation = {};
  std::uint64_t at = 0;
  std::string text = {};

  void fields(this auto& s, const auto& each) {
    each("operation", s.operation);
    each("at", s.at);
    each("text", s.text);
  }
};

/// The location lacked the previous backup, as happens when a share is not mounted.
struct Vanished {
  std::string id = {};
  std::string node = {};
  std::uint64_t at = 0;

  std::string text(std::string_view location) const {
    return fmt::format(
        "{} on {} lacks backup {}; check that all nodes mount the same storage there. If the backup was removed on "
        "purpose, run `kraken backup create --take-over`",
        location, node, id);
  }
  void fields(this auto& s, const auto& each) {
    each("id", s.id);
    each("node", s.node);
    each("at", s.at);
  }
};

struct Recent {
  Summary summary = {};
  std::uint64_t verified_at = 0;
  bool damaged = false;

  void fields(this auto& s, const auto& each) {
    each("summary", s.summary);
    each("verified_at", s.verified_at);
    each("damaged", s.damaged);
  }
};

struct State {
  std::optional<Lease> lease = {};
  std::optional<Restoring> restoring = {};
  std::string predecessor = {};  // the owner of the location that this cluster was restored from
  std::string last_inherited =
      {};  // the newest set in that location at the time; a later one shows that its owner runs
  std::uint64_t repaired_epoch = 0;  // the last quorum recovery after which references were rebuilt
  std::uint64_t scheduled_at = 0;    // the schedule is satisfied up to this time
  std::uint64_t succeeded_at = 0;
  std::uint64_t verified_at = 0;
  std::optional<Failure> failure = {};
  std::vector<Recent> recent = {};  // in backup.to, newest first
  std::string location = {};        // backup.to when the newest was written; empty: not recorded
  std::optional<Vanished> vanished = {};

  void fields(this auto& s, const auto& each) {
    each("lease", s.lease);
    each("restoring", s.restoring);
    each("predecessor", s.predecessor);
    each("last_inherited", s.last_inherited);
    each("repaired_epoch", s.repaired_epoch);
    each("scheduled_at", s.scheduled_at);
    each("succeeded_at", s.succeeded_at);
    each("verified_at", s.verified_at);
    each("failure", s.failure);
    each("recent", s.recent);
    each("location", s.location);
    each("vanished", s.vanished);
  }
};

net::Task<State> read_state(metadata::Client& metadata);
/// `change` may run more than once. Returning false leaves the state as it is.
net::Task<State> update_state(metadata::Client& metadata, std::function<bool(State&)> change);

/// This node's copy, for callers that cannot wait.
class LocalState {
 public:
  /// The listener for metadata::kBackupState. Never goes back to an earlier revision.
  void apply(const std::vector<metadata::Setting>& changes);
  State get() const;
  metadata::Pauses pauses() const;

 private:
  mutable std::mutex mutex_;
  State state_;
  std::uint64_t revision_ = 0;
};

}  // namespace kraken::backup
