#pragma once
// When tags were last pulled, for the rules of `retention` that keep what is in use. A node remembers the tags that it
// was asked for, and writes each of them once a day, many in an entry. What it had not written when it was killed is
// lost, which is at most a minute's.
//
// Threads: `add` from any. Lifetime: the Workers stop before the references go.

#include <boost/unordered/unordered_flat_set.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <vector>

#include "src/base/metrics.h"
#include "src/net/loop.h"
#include "src/net/workers.h"
#include "src/node/metadata/client.h"

namespace kraken::upkeep {

/// A tag may have been pulled so much later than is written: on the same day, and while others were written.
inline constexpr Duration kPullsWrittenWithin = std::chrono::hours(25);

class PullNotes {
 public:
  struct Options {
    Duration look_interval = std::chrono::seconds(5);   // while nothing waits
    Duration write_interval = std::chrono::minutes(1);  // at least, from one time to the next
    Duration last_write = std::chrono::seconds(2);      // what stopping may take
    Duration day = std::chrono::hours(24);              // in which a tag is written once
    std::size_t waiting_max = 100'000;                  // tags; a pull of another one is forgotten
    std::size_t written_max = 500'000;                  // tags that are remembered, so as not to write them again
    /// Pulls of untagged manifests are then noted too.
    std::function<bool()> has_backends = [] { return false; };
  };
  /// Stopping `workers` writes what waits, unless that takes too long.
  PullNotes(Options options, metadata::Client& metadata, net::Workers& workers, net::Loop& loop);

  /// The tag was pulled. Neither waits nor fails.
  void add(const Repository& repository, const TagName& tag);
  /// The manifest was pulled by digest. That counts for its tags, and those of the indexes that list it.
  void add(const Repository& repository, const Digest& manifest);
  /// Writes all that waits; what cannot be written goes on waiting.
  net::Task<void> write();

 private:
  net::Task<void> step();
  net::Task<void> write_last();
  /// Turns the waiting manifests into waiting tags.
  net::Task<void> resolve_manifests();
  /// A cached manifest without tags has a pull time of its own.
  net::Task<void> write_untagged();
  bool has_unwritten() const;
  /// Those that have tags to write. The one that failed last comes last, so that it holds up no other.
  std::vector<metadata::ShardId> shards() const;
  std::vector<metadata::state::PulledTag> take(metadata::ShardId shard);
  void put_back(metadata::ShardId shard, std::vector<metadata::state::PulledTag> tags);
  void forget_written(std::size_t above);

  const Options options_;
  metadata::Client& metadata_;
  metrics::Counter& written_;
  metrics::Counter& dropped_;
  std::map<metadata::ShardId, std::vector<metadata::state::NamedManifest>> untagged_;
  bool has_begun_ = false;
  MonotonicTime new_day_ = system_clock().monotonic() + options_.day;
  Duration pause_ = options_.look_interval;
  mutable std::mutex mutex_;
  boost::unordered_flat_set<std::uint64_t>
      known_;  // by mutex_: tags that wait or are written, by 64 bits of their hash
  std::map<metadata::ShardId, std::vector<metadata::state::PulledTag>> waiting_;  // by mutex_
  std::deque<metadata::state::NamedManifest> manifests_;                          // by mutex_
  std::size_t unwritten_ = 0;                                                     // by mutex_: with those on their way
  metadata::ShardId failed_{};                                                    // by mutex_: the last that did
  net::WorkerScope scope_;                                                        // last
};

/// Writes down that pulls are noted from now on, unless it is written already.
net::Task<void> begin_pull_notes(metadata::Client& metadata);
/// For how long they have been. Of earlier pulls nothing is known.
net::Task<Duration> pulls_noted_for(metadata::Client& metadata);
/// When the repository's tags were last pulled, by its shard's time.
net::Task<std::map<TagName, Duration>> last_pulls(metadata::Client& metadata, Repository repository);

}  // namespace kraken::upkeep
