#pragma once
// The latest notable events of this process, for `kraken events`. Kept in memory only. Threads: any.

#include <string>
#include <vector>

#include "src/base/clock.h"

namespace kraken::events {

inline constexpr std::size_t kKept = 1000;

struct Event {
  WallTime time;
  std::string code;
  std::string subject;
  std::string text;
};

void record(std::string code, std::string subject, std::string text);
/// Oldest first.
std::vector<Event> recent();

}  // namespace kraken::events
