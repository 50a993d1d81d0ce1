#pragma once
// What this node has done in the last hour, by repository and subject. Threads: any.

#include "src/api/messages/teams.h"

namespace kraken::teams {

class Activity {
 public:
  /// The repository and subject of whatever exceeds the capacity.
  static constexpr const char* kOthers = "(others)";

  void add(const Usage& counts);
  /// A pair may occur more than once.
  std::vector<Usage> last_hour();

 private:
  using Bucket = std::map<std::pair<std::string, std::string>, Usage>;
  /// Also drops the old ones. REQUIRES: mutex_.
  Bucket& current();

  std::mutex mutex_;
  std::map<std::int64_t, Bucket> buckets_;
};

}  // namespace kraken::teams
