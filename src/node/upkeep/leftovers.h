#pragma once
// Removes the rows that no single command can end, or that a command left behind (docs/formats/lifetimes.md).
// Threads: any loop. References outlive it.

#include "src/node/jobs/run.h"
#include "storage/backend/backends.h"

namespace kraken::upkeep {

class Leftovers {
 public:
  /// `backends` may be null. Deletes are remembered for 30 days, or for `history` if that is shorter.
  Leftovers(metadata::Client& metadata, const backend::Backends* backends, Duration history)
      : metadata_(metadata),
        backends_(backends),
        deletes_kept_(std::min(history, metadata::state::kDeletedVersionKeep)) {}

  net::Task<> remove(jobs::Run& run, metadata::ShardId shard) const;

 private:
  using Kind = metadata::state::Leftover;

  net::Task<> remove_kind(jobs::Run& run, metadata::ShardId shard, Kind kind, Duration keep) const;
  net::Task<bool> is_needed_elsewhere(Kind kind, metadata::state::RawRow row) const;
  net::Task<bool> hides_backend_object(Kind kind, std::string key) const;
  bool must_hide_first(Kind kind, std::string_view key) const;
  net::Task<> advance_expiry_tasks(metadata::ShardId shard) const;

  metadata::Client& metadata_;
  const backend::Backends* const backends_;
  const Duration deletes_kept_;
};

}  // namespace kraken::upkeep
