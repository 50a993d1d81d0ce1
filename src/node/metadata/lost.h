#pragma once
// A blob whose record outlived its bytes.

#include <algorithm>

#include "src/node/metadata/state/rows.h"

namespace kraken::metadata {

/// Every disk that the record names has lost the file, and no durable backend has it. Whoever pushes is to hear that
/// the cluster lacks the blob, since a push brings it back; to readers it is trouble, and no 404.
inline bool is_lost(const state::BlobRow& row) {
  return row.readable() && !row.has_durable_backend() && std::ranges::all_of(row.holders, &state::Holder::suspect);
}

/// Whether a repository whose blobs go to `backend` can rely on this one: a node has it, or that backend does durably.
inline bool is_secured(const state::BlobRow& row, std::string_view backend) {
  if (!std::ranges::all_of(row.holders, &state::Holder::suspect)) return true;
  return !backend.starts_with('~') && std::ranges::contains(row.backends, backend);
}

}  // namespace kraken::metadata
