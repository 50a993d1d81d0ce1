#include "src/node/metadata/state/wire.h"

namespace kraken::metadata::state {

std::optional<ShardId> ShardKey::shard(const Shards& shards) const {
  if (digest_ != nullptr) return shards.of(*digest_);
  if (repository_ != nullptr) return shards.of(*repository_);
  if (is_system_) return kSystemShard;
  return std::nullopt;
}

bool ShardKey::allows(ShardId candidate, const Shards& shards) const {
  return shard(shards).value_or(candidate) == candidate;
}

}  // namespace kraken::metadata::state
