#pragma once
// Advances preheat jobs while this node leads the system group: fetches each image to the nodes, then sums up what the
// agents report. Threads: one loop.

#include "src/net/workers.h"
#include "src/node/preheat/fleet.h"
#include "src/node/preheat/routes.h"
#include "src/node/preheat/summary.h"

namespace kraken::preheat {

class Coordinator {
 public:
  /// The references and interfaces live until the Workers have stopped.
  Coordinator(Jobs& jobs, Fleet& fleet, const Deps& deps);

 private:
  /// A job's state in memory. The next leader rebuilds it.
  struct Run : JobProgress {
    MonotonicTime next_selection{};
    MonotonicTime summed_up = system_clock().monotonic();
    std::optional<std::uint64_t> replaced;  // the job's revision before its last update
    std::shared_ptr<jobs::Run> fetch;
  };

  net::Task<> advance_all();
  net::Task<> advance(Job job, std::shared_ptr<Run> run);
  net::Task<> sum_up(Job job, Run& run);
  net::Task<> prune();
  net::Task<> fetch(Job job, std::shared_ptr<Run> run, jobs::Run& own);
  net::Task<> try_fetch(const Job& job, Run& run, const jobs::Run& own);
  /// Returns whether it has changed the job.
  net::Task<bool> complete_selection(const Job& job, Run& run);

  Jobs& jobs_;
  Fleet& fleet_;
  const Deps& deps_;
  std::size_t fetching_ = 0;                          // jobs
  std::map<std::string, std::shared_ptr<Run>> runs_;  // by job
  net::Event ended_;
  net::WorkerScope scope_;  // last
};

}  // namespace kraken::preheat
