#include "src/node/teams/activity.h"

namespace kraken::teams {

Activity::Bucket& Activity::current() {
  constexpr std::chrono::minutes kStep{10};
  const std::int64_t now = system_clock().monotonic() / kStep;
  buckets_.erase(buckets_.begin(), buckets_.lower_bound(now - std::chrono::hours(1) / kStep));
  return buckets_[now];
}

void Activity::add(const Usage& counts) {
  constexpr std::size_t kPairsMax = 2000;
  const std::scoped_lock lock(mutex_);
  Bucket& bucket = current();
  std::pair key(counts.name, counts.subject);
  if (bucket.size() >= kPairsMax && !bucket.contains(key)) key = {kOthers, kOthers};
  bucket.try_emplace(key, Usage{key.first, key.second}).first->second.add(counts);
}

std::vector<Usage> Activity::last_hour() {
  const std::scoped_lock lock(mutex_);
  current();
  std::vector<Usage> all;
  for (const auto& [time, bucket] : buckets_)
    for (const auto& [key, counts] : bucket) all.push_back(counts);
  return all;
}

}  // namespace kraken::teams
