#include "consensus/group/runtime/threads.h"

#include <pthread.h>

namespace kraken::group {

void LogThread::stop(bool drop) {
  queue_.close(drop);
  if (thread_.joinable()) thread_.join();
}

void LogThread::loop() {
  pthread_setname_np(pthread_self(), "raft/log");
  for (std::vector<Item> items = queue_.take(); !items.empty(); items = queue_.take()) {
    for (std::span<Item> rest = items; !rest.empty();) {
      rest = rest.subspan(prepare(rest));
      execute();
    }
  }
}

void ApplyThread::stop(bool drop) {
  queue_.close(drop);
  if (thread_.joinable()) thread_.join();
}

std::vector<ApplyThread::Item> ApplyThread::take() {
  if (const auto delay = flush_due_in()) {
    if (auto items = queue_.take_for(*delay)) return std::move(*items);
    flush();
  }
  return queue_.take();
}

void ApplyThread::loop() {
  pthread_setname_np(pthread_self(), "raft/apply");
  for (std::vector<Item> items = take(); !items.empty(); items = take()) execute(items);
  if (!dropped()) flush();
}

}  // namespace kraken::group
