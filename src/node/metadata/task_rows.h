#pragma once
// The tasks in each shard's log, as `Client::tasks`. Threads: any loop.

#include <string>

#include "src/node/metadata/port.h"
#include "src/node/metadata/state/commands.h"
#include "src/node/metadata/state/queries.h"

namespace kraken::metadata {

class Client;

class TaskRows {
 public:
  explicit TaskRows(Client& client) : client_(client) {}

  net::Task<state::TasksAnswer> list(ShardId shard, state::ListTasks query, Read read = Read::kLocal);
  /// Returns the task with its new revision. kConflict: somebody else has it. kNotFound: it has ended.
  net::Task<state::Task> claim(ShardId shard, state::TaskKey key, std::uint64_t revision, std::string claimant,
                               Duration lasts);
  net::Task<> finish(ShardId shard, state::TaskKey key, std::uint64_t revision);
  net::Task<> postpone(ShardId shard, state::TaskKey key, std::uint64_t revision, Duration delay, std::string error);
  net::Task<> add(ShardId shard, state::TaskRow task, Duration delay = {});

 private:
  Client& client_;
};

}  // namespace kraken::metadata
