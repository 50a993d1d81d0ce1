#pragma once
// Reports the tags that two clusters accepted at once, because somebody's push was replaced. Threads: any.

#include <string>

#include "src/base/problems.h"

namespace kraken::replication {

class Conflicts {
 public:
  void add(const std::string& text) { problems_.raise(text, text, std::chrono::hours(1)); }

 private:
  ProblemReporter problems_{ProblemCode::kConflict};
};

}  // namespace kraken::replication
