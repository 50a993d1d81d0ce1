#pragma once
// The data shards that this node leads. The Raft groups report each change, and background work reads or follows it.
// Threads: any; no method blocks.

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "src/net/workers.h"
#include "src/node/metadata/state/shards.h"

namespace kraken::jobs {

class Leadership {
 public:
  using Listener = std::function<void(metadata::ShardId shard, bool leads)>;

  /// This node has begun to serve as the shard's leader, or has ceased to. Repeating a call is harmless.
  void set(metadata::ShardId shard, bool leads);

  std::vector<metadata::ShardId> shards() const;
  bool leads(metadata::ShardId shard) const;
  /// Whether this node has led the shard without a break since that time.
  bool has_led(metadata::ShardId shard, MonotonicTime since) const;

  /// A worker that calls `listener` on its own loop, for components that keep state for each shard. If a shard is lost
  /// and regained between two steps, the listener hears both. REQUIRES: this outlives the worker.
  net::Worker follow(std::string name, Listener listener);

 private:
  struct Tenure {
    std::uint64_t number = 0;
    MonotonicTime since{};
  };
  using Tenures = std::map<metadata::ShardId, Tenure>;

  net::Task<> tell_changes(Tenures& told, const Listener& listener) const;

  net::Event changed_;
  mutable std::mutex mutex_;  // guards the rest
  Tenures tenures_;
  std::uint64_t last_number_ = 0;
};

}  // namespace kraken::jobs
