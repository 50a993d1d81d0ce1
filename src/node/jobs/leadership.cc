#include "src/node/jobs/leadership.h"

#include <utility>

namespace kraken::jobs {

void Leadership::set(metadata::ShardId shard, bool leads) {
  {
    const std::scoped_lock lock(mutex_);
    if (leads) {
      tenures_.try_emplace(shard, Tenure{++last_number_, system_clock().monotonic()});
    } else {
      tenures_.erase(shard);
    }
  }
  changed_.notify();
}

std::vector<metadata::ShardId> Leadership::shards() const {
  std::vector<metadata::ShardId> led;
  const std::scoped_lock lock(mutex_);
  for (const auto& [shard, tenure] : tenures_) led.push_back(shard);
  return led;
}

bool Leadership::leads(metadata::ShardId shard) const { return has_led(shard, MonotonicTime::max()); }

bool Leadership::has_led(metadata::ShardId shard, MonotonicTime since) const {
  const std::scoped_lock lock(mutex_);
  const auto found = tenures_.find(shard);
  return found != tenures_.end() && found->second.since <= since;
}

net::Worker Leadership::follow(std::string name, Listener listener) {
  auto step = [this, told = Tenures(), hear = std::move(listener)]() mutable { return tell_changes(told, hear); };
  return {.name = std::move(name), .step = std::move(step), .first = net::Worker::kAtOnce, .woken_by = &changed_};
}

net::Task<> Leadership::tell_changes(Tenures& told, const Listener& listener) const {
  Tenures before;
  {
    const std::scoped_lock lock(mutex_);
    before = std::exchange(told, tenures_);
  }
  const auto tell_missing = [&listener](const Tenures& these, const Tenures& from, bool is_gain) {
    for (const auto& [shard, tenure] : these) {
      const auto other = from.find(shard);
      if (other == from.end() || other->second.number != tenure.number) listener(shard, is_gain);
    }
  };
  tell_missing(before, told, false);
  tell_missing(told, before, true);
  co_return Result<>();
}

}  // namespace kraken::jobs
