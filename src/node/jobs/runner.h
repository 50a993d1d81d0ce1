#pragma once
// Runs jobs on this node, independently of the requests that start them. Their records are replicated, so any node can
// list and cancel them. Threads: the loop of executor(), except for construction. Lifetime: its Workers stop
// before the references go.

#include "src/net/workers.h"
#include "src/node/jobs/run.h"

namespace kraken::jobs {

class Runner {
 public:
  static constexpr std::size_t kActiveMax = 64;  // on one node

  /// Stopping `workers` interrupts the jobs, and records that if the node can still write.
  Runner(std::string node, metadata::Client& metadata, net::Workers& workers, const net::Executor& executor,
         const Clock& clock = system_clock());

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
  /// Stores the results that could not be stored before, and erases old records. A worker repeats it.
  net::Task<> tidy();

 private:
  net::Task<> supervise(std::shared_ptr<Run> run, Job job);
  net::Task<> store(Record record);
  net::Task<std::vector<Record>> load(metadata::Read read);
  net::Task<> interrupt_all();

  const std::string node_;
  metadata::Client& metadata_;
  const Clock& clock_;
  std::map<std::string, std::shared_ptr<Run>> runs_;  // by ID
  std::map<std::string, std::weak_ptr<void>> locks_;
  bool is_stopping_ = false;
  net::Scope scope_;  // the jobs
  net::WorkerScope upkeep_;
};

}  // namespace kraken::jobs
