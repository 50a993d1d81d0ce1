#include "src/base/events.h"

#include <deque>
#include <mutex>

namespace kraken::events {
namespace {

struct EventLog {
  std::mutex mutex;
  std::deque<Event> events;
};

EventLog& event_log() {
  static auto* instance = new EventLog;  // never destroyed: threads may record until the process ends
  return *instance;
}

}  // namespace

void record(std::string code, std::string subject, std::string text) {
  EventLog& all = event_log();
  const std::scoped_lock lock(all.mutex);
  if (all.events.size() == kKept) all.events.pop_front();
  all.events.push_back({system_clock().wall(), std::move(code), std::move(subject), std::move(text)});
}

std::vector<Event> recent() {
  EventLog& all = event_log();
  const std::scoped_lock lock(all.mutex);
  return {all.events.begin(), all.events.end()};
}

}  // namespace kraken::events
