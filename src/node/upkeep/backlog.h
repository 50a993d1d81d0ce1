#pragma once
// The due tasks of one kind of which a delete may leave a million. They run a page at a time, shard after shard: the
// entries of a page share their syncs and messages, and each page is read from where the last one ended.
//
// They yield to pushes (throttle.h).
//
// Threads: one loop. Lifetime: the worker has stopped before this and the client go.

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "src/net/workers.h"
#include "src/node/metadata/client.h"
#include "src/node/upkeep/throttle.h"

namespace kraken::upkeep {

class Backlog {
 public:
  using Page = std::vector<metadata::state::Task>;
  using Place = std::optional<metadata::state::TaskKey>;  // behind this task; none: at the beginning
  struct Work {
    metadata::state::TaskKind kind{};
    std::uint32_t page_max = 0;
    /// Ends or moves each of the tasks. After an error those that are left come again, behind all others of the shard.
    std::function<net::Task<void>(metadata::ShardId, Page)> run;
    PushLoad push_load;
    Duration retry_after{};
  };

  Backlog(Work work, metadata::Client& metadata) : work_(std::move(work)), metadata_(metadata) {}

  /// The shard has such a task, which is due. It is run, and all that are due behind it.
  void add(metadata::ShardId shard, Place from);
  /// Another node leads it.
  void drop(metadata::ShardId shard) { shards_.erase(shard); }
  net::Worker worker();

 private:
  struct Waiting {
    Place after;
    bool is_added = false;    // since its last page was read
    bool has_failed = false;  // some task before `after` is left
    MonotonicTime not_before{};
  };
  /// The next one after `last_` that may have its turn.
  std::optional<metadata::ShardId> next_shard() const;
  net::Task<void> step();
  net::Task<void> run_page(metadata::ShardId shard, std::uint32_t limit);

  const Work work_;
  metadata::Client& metadata_;
  std::map<metadata::ShardId, Waiting> shards_;
  Throttle throttle_{work_.push_load};
  metadata::ShardId last_;
  net::Event added_;
};

}  // namespace kraken::upkeep
