#pragma once
// What every part of a Scheduler works with: threads, settings and counters. It leads to no other part.
// Internal to src/p2p. Threads: the scheduler's loop.

#include <array>

#include "src/base/metrics.h"
#include "src/base/token_bucket.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "src/p2p/options.h"
#include "src/p2p/protocol.h"

namespace kraken::p2p {

struct Metrics {
  Metrics();
  metrics::Counter& from_origins;
  metrics::Counter& from_peers;
  metrics::Counter& fallback;
  metrics::Counter& ranges;
  metrics::Counter& across_zones;
  metrics::Counter& given;
  metrics::Counter& pieces_given;
  metrics::Counter& bad_pieces;
  metrics::Counter& discarded;
  metrics::Counter& dials_failed;
  metrics::Counter& dialled;
  metrics::Counter& reused;
  metrics::Counter& refused;
  metrics::Counter& denied;
  metrics::Counter& downloads_done;
  metrics::Counter& downloads_failed;
  metrics::Gauge& links;
  metrics::Gauge& torrents;
  std::array<metrics::Counter*, kBreachCount> breaches{};
};

inline MonotonicTime now() { return system_clock().monotonic(); }
/// How long until a limit lets so many bytes pass.
Duration delay(TokenBucket& bucket, std::uint64_t bytes);
net::Task<void> pause(Duration delay);

/// Runs a job on the pool, however long that is full.
template <class Job>
auto run_patiently(net::FilePool& pool, Job job) -> decltype(pool.run(job)) {
  for (;;) {
    auto result = co_await pool.run(job);
    if (result || result.error().code != Code::kOverloaded) co_return result;
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(2)));
  }
}

struct Context {
  std::size_t loop_count() const { return options.loops == nullptr ? 1 : options.loops->size(); }

  net::Loop& loop;
  net::FilePool& pool;
  SchedulerOptions options;
  Metrics counters{};
  SchedulerStats totals{};
  bool is_stopped = false;
  net::Scope scope{loop.executor()};  // stopped before any part is destroyed
};

}  // namespace kraken::p2p
