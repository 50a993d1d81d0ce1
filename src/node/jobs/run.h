#pragma once
// A job while it runs: its progress, its cancellation, and the JSON lines that it writes for a client. The newest lines
// are kept, so that a client can reconnect. Threads: the runner's loop.

#include <deque>
#include <functional>
#include <nlohmann/json_fwd.hpp>

#include "src/api/messages/jobs.h"
#include "src/net/event.h"
#include "src/node/metadata/client.h"

namespace kraken::jobs {

class Run;
using Job = std::function<net::Task<>(Run&)>;
using ShardJob = std::function<net::Task<>(Run&, metadata::ShardId)>;

struct Output {
  std::string lines;
  std::uint64_t skipped = 0;  // lines before these that are no longer kept
  std::uint64_t next = 0;
  bool is_last = false;
};

class Run {
 public:
  explicit Run(Record initial) : record(std::move(initial)) {}

  /// An error once the job should stop.
  Result<> check() const { return stop_; }
  /// Writes a line, then checks. Waits while a client is reading and far behind.
  net::Task<> emit(const nlohmann::ordered_json& line);
  /// Replaces the last line, which is otherwise `record.counts` or the error.
  void set_result(const nlohmann::ordered_json& line);
  /// Runs `job` on each shard, up to the first error, and reports the progress.
  net::Task<> each_shard(metadata::Shards shards, ShardJob job);

  /// The lines from number `from`. Waits up to a second for one.
  net::Task<Output> read(std::uint64_t from);
  void stop(Error reason);

  Record record;  // the job updates its progress and counts

 private:
  friend class Runner;
  net::Task<> append(std::string line);
  net::Task<> execute(Job job);
  void expect_reader();
  /// Ends the output.
  void close();
  /// For a change, or a second.
  net::Task<> wait();

  Result<> stop_;
  std::deque<std::string> lines_;
  std::size_t bytes_ = 0;
  std::uint64_t first_line_ = 0;
  std::uint64_t next_read_ = 0;
  MonotonicTime reader_until_{};
  std::string result_;
  bool is_closed_ = false;
  bool is_stored_ = false;  // in its final state
  net::Event changed_;
};

}  // namespace kraken::jobs
