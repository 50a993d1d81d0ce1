#pragma once
// What the nodes' copies of a blob are worth (docs/design/content-model.md). Whatever removes, restores or reports a
// copy asks this. Threads: any.

#include <cstdint>

#include "src/node/metadata/state/rows.h"

namespace kraken::metadata {

enum class Worth : std::uint8_t {
  kRequired,     // nobody else has it: keep every replica, and report a loss
  kPinned,       // keep every replica, and fetch it again after a loss
  kRefetchable,  // a durable backend or an upstream has it: evict it, and let the next read fetch it
};

inline Worth worth_of(const state::BlobRow& row, bool is_pinned = false) {
  if (!row.has_durable_backend() && !row.is_cached()) return Worth::kRequired;
  return is_pinned ? Worth::kPinned : Worth::kRefetchable;
}

}  // namespace kraken::metadata
