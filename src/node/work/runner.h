#pragma once
// Runs jobs on this node, independently of the requests that start them. Their records are replicated, so any node can
// list and cancel them. Threads: the loop of executor(), except start and stop. Lifetime: stop() before the references
// go.

#include "src/net/scope.h"
#include "src/node/work/run.h"

namespace kraken::jobs {

class Runner {
 public:
  static constexpr std::size_t kActiveMax = 64;  // on one node

  Runner(std::string node, metadata::Client& metadata, const net::Executor& executor,
         const Clock& clock = system_clock())
      : node_(std::move(node)), metadata_(metadata), clock_(clock), upkeep_(executor), scope_(executor) {}

  void start() { upkeep_.spawn("jobs.upkeep", keep_up()); }
  /// Interrupts the jobs, and records that if the node can still write. Not on a loop.
  void stop();
  const net::Executor& executor() const { return scope_.executor(); }

  /// Starts a job. An empty `record.id` is generated, and a known one returns that run. With `has_reader`, the output
  /// waits for its first read. kOverloaded.
  net::Task<std::shared_ptr<Run>> submit(Record record, Job job, bool has_reader = false);
  /// The run of this kind and subject that is active on this node, if there is one.
  std::shared_ptr<Run> active(std::string_view kind, std::string_view subject) const;
  /// Held by a job while no other on this node may hold the same.
  using Lock = std::shared_ptr<void>;
  /// Waits a few seconds, because a job that was just cancelled needs them to end. kConflict.
  net::Task<Lock> lock(std::string name);
  /// Starts a job and waits for its end.
  net::Task<Record> run(Record record, Job job);
  /// A run on this node that is active or has just ended. kNotFound.
  net::Task<std::shared_ptr<Run>> find(std::string id);
  /// Of the whole cluster, newest first. Without a quorum, as this node's replica has them.
  net::Task<std::vector<Record>> list();
  /// Returns before the job has stopped.
  net::Task<> cancel(std::string id);
  /// Stores the results that could not be stored before, and erases old records. start() repeats it.
  net::Task<> tidy();

 private:
  net::Task<> supervise(std::shared_ptr<Run> run, Job job);
  net::Task<> store(Record record);
  net::Task<std::vector<Record>> load(metadata::Read read);
  net::Task<> keep_up();
  net::Task<> interrupt_all();

  const std::string node_;
  metadata::Client& metadata_;
  const Clock& clock_;
  std::map<std::string, std::shared_ptr<Run>> runs_;  // by ID
  std::map<std::string, std::weak_ptr<void>> locks_;
  bool is_stopping_ = false;
  net::Scope upkeep_;
  net::Scope scope_;
};

}  // namespace kraken::jobs
