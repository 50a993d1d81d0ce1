#pragma once
// Who changed a tag, and when (docs/guides/images.md). Threads: any loop. The client outlives each call.

#include "src/node/metadata/client.h"

namespace kraken::metadata {

struct TagEvent {
  std::uint64_t revision = 0;
  std::optional<Digest> digest;  // none: the tag was deleted
  state::TagChange change;
};

struct TagHistory {
  std::optional<TagRow> current;
  std::vector<TagEvent> events;  // newest first

  bool has(const Digest& digest) const;
  /// The time of the last change in milliseconds, raised where clocks disagree so that every change increases it.
  std::uint64_t version() const;
};

/// Returns what the rows have, which may be nothing. Catalog::history also asks the backend.
net::Task<TagHistory> recorded_history(Client& client, QualifiedTag name);

/// Erases the shard's values that are older than `keep`.
net::Task<> expire_tag_history(Client& client, ShardId shard, Duration keep);

}  // namespace kraken::metadata
