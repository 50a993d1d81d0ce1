#pragma once
// Sums up how far the targets of a job are, and decides whether the job has ended. Threads: pure functions.

#include "src/node/preheat/fleet.h"

namespace kraken::preheat {

/// An agent that is silent for this long has failed.
inline constexpr Duration kSilenceMax = 4 * kHeartbeat;

/// What the leader has heard about a job.
struct JobProgress {
  MonotonicTime began = system_clock().monotonic();  // since then, a report of every agent is expected
  std::optional<Progress> nodes{};                   // none: the job waits for its turn
  Sightings agents{};
};

Summary summarize(const Job& job, const JobProgress& progress);

}  // namespace kraken::preheat
