#pragma once
// The last five minutes of a node's traffic, so that the charts are complete when a page opens. Threads: any.

#include <deque>
#include <mutex>
#include <nlohmann/json_fwd.hpp>
#include <vector>

#include "src/net/workers.h"

namespace kraken::console {

class RateHistory {
 public:
  /// A worker that samples the process's metrics.
  net::Worker watch();
  /// {"samples": [[rate per second of each Column in rates.cc]]}, newest first.
  nlohmann::ordered_json samples() const;

 private:
  net::Task<void> take_sample();

  std::vector<double> counters_;  // at `counted_at_`; only the worker uses both
  MonotonicTime counted_at_{};
  mutable std::mutex mutex_;
  std::deque<std::vector<double>> samples_;
};

/// Adds up an array of the nodes' samples(), aligned by age so that clock skew does not matter.
/// {"interval_seconds", "series": {name: [value or null, newest first]}}
nlohmann::ordered_json merge_rates(const nlohmann::ordered_json& results);

}  // namespace kraken::console
