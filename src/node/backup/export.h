#pragma once
// Turns a snapshot of one shard into records. docs/formats/backup.md classifies every kind of row. Blocks.

#include "src/base/clock.h"
#include "src/node/backup/part.h"
#include "storage/kv/view.h"

namespace kraken::backup {

/// Sent between nodes: do not renumber.
enum class Rows : std::uint8_t {
  kRepositories,  // manifests and tags, except those cached from an upstream
  kRepositoriesWithCached,
  kBlobs,  // and aliases
  kSettings,
};

struct ShardSnapshot {
  const kv::View& rows;
  kv::ShardId shard;
  Duration time;  // the shard's replicated time
  PushStamp now;
};

Result<> export_rows(const ShardSnapshot& snapshot, Rows which, PartWriter& out);

}  // namespace kraken::backup
