#pragma once
// Spares preheat jobs the wait for heartbeats and polls. This node wakes its agents when a job is ready for them, and
// tells the coordinator when they have finished. A lost call costs only that wait. Threads: one loop.

#include "src/net/workers.h"
#include "src/node/preheat/fleet.h"
#include "src/node/preheat/routes.h"

namespace kraken::preheat {

class Wakeups {
 public:
  /// The references live until the Workers have stopped.
  Wakeups(Jobs& jobs, Fleet& fleet, const Deps& deps);

 private:
  net::Task<> wake_agents();
  net::Task<> tell_coordinator();

  Jobs& jobs_;
  Fleet& fleet_;
  const Deps& deps_;
  std::map<std::string, std::size_t> woken_;  // by job: how many targets it had then
  net::WorkerScope scope_;                    // last
};

}  // namespace kraken::preheat
