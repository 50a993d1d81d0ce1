#pragma once
// Reads metrics that other components own. A metric that does not exist reads as zero. Threads: any.

#include <cstdint>
#include <utility>

#include "src/base/metrics.h"

namespace kraken::metrics {

/// The sum of the counters of that name whose labels start with the given values: {"code", "5"} selects all 5xx.
double sum_of(const std::string& name, const Labels& prefixes = {});

struct Distribution {
  std::uint64_t count = 0;
  double sum = 0;
  std::vector<std::pair<double, std::uint64_t>> buckets;  // finite upper bounds, with cumulative counts
};
Distribution distribution_of(const std::string& name, const Labels& labels = {});

}  // namespace kraken::metrics
