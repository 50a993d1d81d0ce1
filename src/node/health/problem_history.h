#pragma once
// Remembers since when each of this node's problems has lasted, and records its start and end as events. Threads: any.

#include <map>
#include <mutex>

#include "src/node/health/problems.h"

namespace kraken::health {

class ProblemHistory {
 public:
  /// Sets `since` in each. Any earlier problem that is not among them has ended.
  void update(std::vector<Problem>& current);

 private:
  struct Onset {
    WallTime since;
    MonotonicTime first_seen{};
    bool is_recorded = false;
  };
  std::mutex mutex_;
  std::map<std::pair<std::string, std::string>, Onset> onsets_;  // by code and subject
};

}  // namespace kraken::health
