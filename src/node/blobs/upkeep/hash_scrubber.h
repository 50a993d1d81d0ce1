#pragma once
// Hashes every blob file of this node, in order of digest, and has the corrupt ones replaced. A pass is paced to take
// half the period, which leaves time for the pause after it, for downtime and for new blobs. Its position survives
// restarts (docs/formats/scrub.md).
//
// Threads: any. Lifetime: the Workers stop before the references go.

#include <atomic>
#include <mutex>

#include "src/base/metrics.h"
#include "src/net/file_pool.h"
#include "src/net/workers.h"
#include "src/node/blobs/service.h"

namespace kraken::blobs {

class HashScrubber {
 public:
  struct Options {
    std::filesystem::path position_file;
    Duration period;
    Duration interval;  // between passes, unless a quarter of the period is less
  };
  struct Position {
    std::uint64_t idle_since = 0;   // Unix seconds
    std::uint64_t finished_at = 0;  // of the last pass; 0: there was none
    bool is_requested = false;      // by an operator, and so faster
    std::optional<Digest> after;    // none: between passes
  };
  struct Status {
    Position position;
    std::uint64_t files = 0, corrupt = 0, unreadable = 0;  // since the process began
  };
  enum class Finding : std::uint8_t { kIntact, kMissing, kCorrupt, kReplaced };

  HashScrubber(Options options, Service& blobs, blob::Store& store, net::Workers& workers, net::Loop& loop);

  /// Starts a pass from the first file.
  void request();
  /// Hashes one file at full speed.
  net::Task<Finding> check(Digest digest, bool replaces) { return hash(digest, replaces, Speed::kFull); }
  Status status() const;

 private:
  enum class Speed : std::uint8_t { kFull, kPaced };

  net::Task<> step();
  Duration until_due() const;
  net::Task<> pass();
  net::Task<> choose_rate();
  net::Task<Finding> hash(Digest digest, bool replaces, Speed speed);
  net::Task<> pace(std::uint64_t bytes);
  void load();
  /// Publishes the position, and writes it if `is_urgent` or after a few seconds.
  net::Task<> save(bool is_urgent);

  const Options options_;
  Service& blobs_;
  blob::Store& store_;
  metrics::Counter& hashed_bytes_;
  metrics::Gauge& finished_at_;
  net::FilePool pool_{2, 1024, "scrub"};
  std::atomic<bool> has_request_{false};
  net::Event requested_;

  // On the loop only.
  Position position_;
  double bytes_per_second_ = 0;
  MonotonicTime next_read_{}, saved_{};
  MonotonicTime due_at_ = MonotonicTime::max();  // of the next unrequested pass; the first step sets it

  mutable std::mutex mutex_;
  Status status_;           // by mutex_
  net::WorkerScope scope_;  // last
};

std::string_view name(HashScrubber::Finding finding);

}  // namespace kraken::blobs
