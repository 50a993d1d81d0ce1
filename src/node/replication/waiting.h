#pragma once
// What one remote does not have yet, as this node knows it: the tasks of the shards that it leads. For status and
// metrics. Threads: any.

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"
#include "src/base/metrics.h"

namespace kraken::replication {

/// A value that is not there yet.
struct Late {
  std::string name;  // "library/app:v1"
  Duration age{};
  std::string error;  // "": it is on its way
};

struct RemoteState {
  std::string name;
  std::string why;  // it cannot be reached; "": it can, as far as anybody tried
  std::size_t waiting = 0;
  std::vector<Late> oldest;  // at most kLateShown, the oldest first
};
inline constexpr std::size_t kLateShown = 10;

class Waiting {
 public:
  explicit Waiting(std::string remote);
  /// Nothing waits for a remote that was removed.
  ~Waiting();
  Waiting(const Waiting&) = delete;
  Waiting& operator=(const Waiting&) = delete;

  /// The task is to run, or waits for another one. `since`: of its value.
  void add(const std::string& task, std::string name, MonotonicTime since);
  bool has(const std::string& task) const;
  /// How often it failed, with this time.
  std::uint32_t failed(const std::string& task, const Error& error);
  /// It runs again at that time.
  void postponed(const std::string& task, MonotonicTime again);
  void done(const std::string& task);
  /// The remote itself, for whatever is sent there; "": it works.
  void set_trouble(std::string why);
  RemoteState state();

 private:
  struct Entry {
    std::string name;
    MonotonicTime since{};
    MonotonicTime again{};  // long past: another node leads its shard
    std::uint32_t failures = 0;
    std::string error;
  };

  const std::string remote_;
  metrics::Gauge& lag_;
  metrics::Gauge& count_;
  mutable std::mutex mutex_;
  std::map<std::string, Entry> entries_;  // by task; at most kEntriesMax
  std::string trouble_;
};

}  // namespace kraken::replication
