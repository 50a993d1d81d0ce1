#pragma once
// This node's copy of the settings below some prefixes, for callers that cannot wait. A change costs one read, however
// many settings there are. Threads: any. A listener runs on the thread that called `load`, or on the
// worker's loop.

#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "src/net/workers.h"
#include "src/node/metadata/settings.h"
#include "storage/kv/view.h"

namespace kraken::metadata {

class SettingsFollower {
 public:
  /// Hears the settings that have changed, once `below` has them. A removed one does not `exists()`.
  using Listener = std::function<void(const std::vector<Setting>& changes)>;

  /// The settings whose names start with one of `prefixes` may have changed. Does not block.
  void changed(const std::vector<std::string>& prefixes);
  /// Reads all followed settings from a quorum, because this node's replica gets no changes. Does not block.
  void read_from_quorum();
  /// Reads what the store has, before Raft has started.
  Result<> load(const kv::View& store, std::string_view prefix, const Listener& listener);
  /// A worker whose listener hears the first successful read even if it finds nothing, and then changes at most once
  /// per `pause`. REQUIRES: no other followed prefix overlaps this one.
  net::Worker follow(Settings settings, std::string_view prefix, Listener listener, Duration pause = {});
  /// The same for several prefixes. The listener hears together what one log entry has changed below them.
  net::Worker follow_all(Settings settings, std::vector<std::string> prefixes, Listener listener, Duration pause = {});
  /// Waits a few seconds until the listener has heard what the cluster has below `prefix`.
  net::Task<> catch_up(Settings settings, std::string prefix) const;
  /// In byte order.
  std::vector<Setting> below(std::string_view prefix) const;

 private:
  struct Followed {
    std::set<std::string> prefixes;
    std::set<std::string> stale;  // prefixes
    bool needs_quorum = false;    // for the next read that succeeds
    net::Event changed;
    std::optional<MonotonicTime> read_at;  // only the worker uses it
  };
  using Reads = std::vector<std::pair<std::string, std::vector<Setting>>>;  // of prefixes, the oldest first

  net::Task<> read_stale(Settings settings, Followed& followed, const Listener& listener, Duration pause);
  /// Returns whether anything was stale.
  net::Task<bool> read_round(Settings settings, Followed& followed, Reads& reads);
  void replace(Reads reads, const Listener& listener, bool is_first);
  std::vector<Setting> copy_below(std::string_view prefix) const;  // REQUIRES: the mutex is held

  mutable std::mutex mutex_;                  // guards the rest
  std::map<std::string, Followed> followed_;  // by its first prefix; never erased
  std::map<std::string, Setting, std::less<>> copy_;
  int listening_ = 0;  // listeners that have not yet applied what the copy has
};

}  // namespace kraken::metadata
