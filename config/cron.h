#pragma once
// A crontab(5) schedule of five numeric fields, in UTC. Threads: plain values.

#include <array>
#include <bitset>
#include <string>

#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::config {

class Cron {
 public:
  /// Accepts `*`, numbers, ranges, steps and lists. Rejects a schedule that never fires.
  static Result<Cron> parse(const std::string& text);
  /// The first matching minute after `time`.
  WallTime next(WallTime time) const;

 private:
  std::array<std::bitset<60>, 5> fields_;
  bool either_day_ = false;  // both day fields are restricted, so one match is enough
};

}  // namespace kraken::config
