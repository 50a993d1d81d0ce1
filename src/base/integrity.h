#pragma once
// Counts data that failed its checksum or digest. Threads: any.

#include <array>

#include "src/base/metrics.h"

namespace kraken {

/// This host's blob files, its metadata, a piece from a peer, an object from a backend.
inline constexpr std::array kIntegritySources{"blob", "metadata", "piece", "backend"};

/// REQUIRES: `where` is one of kIntegritySources.
inline metrics::Counter& integrity_failures(const char* where) {
  return metrics::counter("kraken_integrity_failures_total",
                          "Checksum and digest mismatches, by the source of the data", {{"where", where}});
}

}  // namespace kraken
