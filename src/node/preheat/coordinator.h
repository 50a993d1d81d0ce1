#pragma once
// Advances preheat jobs while this node leads the system group: fetches each image to the nodes, then sums up what the
// agents report. Threads: start and stop from any but a loop; the rest runs on one loop.

#include "src/net/scope.h"
#include "src/node/preheat/fleet.h"
#include "src/node/preheat/routes.h"
#include "src/node/preheat/summary.h"

namespace kraken::preheat {

class Coordinator {
 public:
  /// The references and interfaces live until stop().
  Coordinator(Jobs& jobs, Fleet& fleet, const Deps& deps)
      : jobs_(jobs), fleet_(fleet), deps_(deps), scope_(deps.runner.executor()) {}
  void start();
  void stop() { scope_.stop_and_wait(); }

 private:
  /// A job's state in memory. The next leader rebuilds it.
  struct Run : JobProgress {
    MonotonicTime next_selection{};
    std::shared_ptr<jobs::Run> fetch;
  };

  net::Task<> loop();
  net::Task<> advance(Job job, std::shared_ptr<Run> run);
  net::Task<> fetch(Job job, std::shared_ptr<Run> run, jobs::Run& own);
  net::Task<> try_fetch(const Job& job, Run& run, const jobs::Run& own);
  /// Returns whether it has changed the job.
  net::Task<bool> complete_selection(const Job& job, Run& run);

  Jobs& jobs_;
  Fleet& fleet_;
  const Deps& deps_;
  std::size_t fetching_ = 0;  // jobs
  net::Scope scope_;          // last
};

}  // namespace kraken::preheat
