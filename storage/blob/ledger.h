#pragma once
// Accounts for the space of one store's disk, and decides who gets it. It does no I/O but `Measure`, and never waits.
//
// - A request is refused only if it would not fit without any cached blob, and nothing is evicted for it.
// - Blobs are evicted only for requests that they will satisfy, and only blobs that nobody has open.
// - Only cached content may lie in the reserve, and in half of it at most. It does if eviction cannot avoid that.
//   A small fetch also does until eviction has caught up.
//
// Only the metadata knows which blobs may go. An evictor reports that in a `Survey`, and carries out the `Plan`.
// Threads: any. Lifetime: owned by a shared_ptr. It outlives claims and requests; a Hold keeps it alive.

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <unordered_map>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"
#include "src/base/file.h"
#include "src/core/digest.h"

namespace kraken::blob {

/// The class of a request, by what it may take of the disk's reserve.
enum class Reserve : std::uint8_t {
  kKept,  // pushes, their copies and repair
  kHalf,  // what a pull fetches from a backend, so that pushes cannot take its space
  kUsed,  // what is small, and without which the rest is of no use
};

/// While it exists, a blob's file counts as open: it is no victim, and removing it frees nothing.
using Hold = std::shared_ptr<void>;

/// A blob that may be evicted. The order is that of eviction.
struct Cached {
  bool is_small = false;  // it frees little, and a pull asks for it first
  WallTime read_at{};
  Digest digest{};
  std::uint64_t bytes = 0;
  bool is_durable = false;  // a durable backend has it, and not only an upstream
  friend auto operator<=>(const Cached&, const Cached&) = default;
};

/// What the metadata says of the store's blobs.
struct Survey {
  /// Lists the blob if it is among the first `listed_max` to go.
  void add(const Cached& blob);

  std::size_t listed_max = 100'000;
  std::set<Cached> listed = {};
  std::uint64_t unlisted_bytes = 0;
  std::uint64_t pinned_bytes = 0;
  std::uint64_t required_bytes = 0;
  /// The fetched blobs whose records do not name this store yet. `Ledger::begin_survey` fills it.
  std::set<Digest> unrecorded = {};
  bool is_partial = false;  // some records could not be read
  /// Until then, only a new blob justifies another survey. This bounds their cost.
  MonotonicTime current_until{};
};

class Ledger : public std::enable_shared_from_this<Ledger> {
 public:
  class Claim;
  class Request;
  using Measure = std::function<Result<file::DiskSpace>()>;

  struct Wish {
    Claim* claim = nullptr;  // null: it only asks whether the bytes could fit
    Reserve reserve = Reserve::kKept;
    std::uint64_t bytes = 0;
    std::uint64_t ahead_bytes = 0;  // granted too, as far as the disk has plenty
  };
  struct Usage {
    std::uint64_t total = 0;
    std::uint64_t free = 0;
    std::uint64_t reserved = 0;   // of the free bytes, for uploads
    std::uint64_t required = 0;   // as of the last survey
    std::uint64_t pinned = 0;     // the same
    std::uint64_t evictable = 0;  // now
    std::uint64_t open = 0;       // cached or removed, but in use
  };
  struct Plan {
    std::vector<Cached> victims;
    std::vector<Digest> in_the_way;  // they would go if they were closed
    bool needs_survey = false;
  };

  Ledger(std::uint64_t reserve_bytes, Measure measure);

  /// Corrects the books for what other programs have written or removed. May block.
  Result<> correct();
  Usage usage() const;
  /// Whether so many bytes beside the reserve are free without any eviction.
  bool has_free(std::uint64_t bytes) const;
  /// Whether a small push would be accepted, as far as the ledger knows.
  bool takes_pushes() const;
  /// The most that pinned blobs should take: half of what required content and the reserve leave.
  std::uint64_t pin_budget() const;
  bool has_waiters() const;

  // The store reports what happens to its files.

  /// Precedes opening the file.
  Hold open(const Digest& digest);
  void note_read(const Digest& digest, WallTime time);
  /// Precedes unlinking the file. Its space is free once this hold and all others have gone.
  Hold remove(const Digest& digest, std::uint64_t bytes);
  /// The blob is not evicted, unless a later survey lists it again.
  void keep(const Digest& digest);

  // The evictor's side. It runs one survey at a time.

  /// From now on, requests may wait for surveys and evictions.
  void expect_surveys();
  bool is_survey_due() const;
  Survey begin_survey();
  void end_survey(Survey survey);
  /// What the waiting requests need, or else what restores the reserve after another program has taken it.
  Plan plan() const;
  /// The listed blobs that are not small and were last read before that time, oldest first.
  std::vector<Cached> unread_since(WallTime time) const;
  bool is_evictable(const Digest& digest) const;
  /// `keep` for all blobs that depend on a durable backend.
  void keep_durable();

 private:
  using Bytes = std::int64_t;
  /// How a request could get its space, from best to worst.
  enum class Outlook : std::uint8_t { kAboveReserve, kWithinReserve, kOnceClosed, kNever };
  struct Stock {
    Bytes idle = 0;  // that eviction can free now
    Bytes busy = 0;  // that it can free later
  };
  struct File {
    std::size_t holds = 0;
    Bytes removed_bytes = 0;
    Bytes* counted_in = nullptr;  // once it is removed
  };

  // All of these require the mutex, except `close`.
  Hold hold(const Digest& digest, std::shared_ptr<File> file);
  void close(const Digest& digest, File& file);
  void forget(const Digest& digest);
  void credit(Bytes bytes);
  Stock stock() const;
  /// Without an evictor, what is fetched stays like everything else.
  Bytes as_cached(Bytes fetched) const { return expects_surveys_ ? fetched : 0; }
  Bytes unpromised() const { return free_ - reserved_; }
  /// `spare`: what stays free after the request, without eviction.
  Outlook outlook(Reserve reserve, Bytes spare, Stock stock) const;
  /// Gives each waiting request its new state.
  void settle();
  void decide(Request& request, Bytes spare, Stock stock);
  void grant(Request& request, Bytes spare);
  /// Whether a survey might improve the request's outlook.
  bool has_hope(const Request& request, Bytes spare, Stock stock) const;

  const Bytes reserve_;
  const Measure measure_;
  mutable std::mutex mutex_;  // guards the rest, and the claims and requests

  Bytes total_ = 0;
  Bytes free_ = 0;
  Bytes reserved_ = 0;   // granted and not yet written
  Bytes writing_ = 0;    // the part of that which the disk may already count
  Bytes fetching_ = 0;   // granted to fetches, written or not
  Bytes unlinking_ = 0;  // of files that nobody had open, and that the disk may still count
  Bytes closing_ = 0;    // of removed files that are open
  Bytes ever_written_ = 0;
  Bytes ever_freed_ = 0;
  bool is_borrowing_ = true;  // cached content may be the reason that less than the reserve is free
  std::unordered_map<Digest, std::shared_ptr<File>> open_;

  std::vector<Request*> queue_;
  Bytes missing_ = 0;  // for the admitted requests

  bool expects_surveys_ = false;
  std::uint64_t surveys_begun_ = 0;
  std::uint64_t last_survey_ = 0;  // the number of `survey_`
  Survey survey_;
  std::unordered_map<Digest, std::set<Cached>::iterator> listed_;
  Bytes listed_bytes_ = 0;
  Bytes unsurveyed_ = 0;  // of the blobs that no complete survey has seen
  Bytes being_surveyed_ = 0;
  /// Fetched blobs that no survey has classified, and the number of surveys that had begun before each.
  std::unordered_map<Digest, std::pair<Bytes, std::uint64_t>> fetched_;
  Bytes fetched_bytes_ = 0;
};

/// The space of one upload. What it has not placed returns to the disk when it goes.
class Ledger::Claim {
 public:
  Claim(Ledger& ledger, Reserve reserve) : ledger_(ledger), reserve_(reserve) {}
  ~Claim();
  Claim(const Claim&) = delete;
  Claim& operator=(const Claim&) = delete;

  Reserve reserve() const { return reserve_; }
  /// What has been granted, written or not.
  std::uint64_t bytes() const;
  /// Takes so many more bytes if that needs no eviction. kDiskFull. May block.
  Result<> grow(std::uint64_t bytes);
  /// Gives back what has not been written.
  void trim();
  /// Runs `write`, which extends the file to `end`.
  Result<> use(std::uint64_t end, const std::function<Result<>()>& write);
  /// The file has become this blob, and is still open.
  Hold place(const Digest& digest);
  /// Precedes unlinking the file.
  void discard();

 private:
  friend class Ledger;
  /// REQUIRES: the ledger's mutex.
  void resize(Bytes granted);
  /// Ends the claim, and returns what it has written. REQUIRES: the ledger's mutex.
  Bytes end();

  Ledger& ledger_;
  const Reserve reserve_;
  Bytes granted_ = 0;
  Bytes written_ = 0;
  Bytes writing_ = 0;
  Bytes discarded_ = 0;
};

/// A place in the ledger's queue, until it is granted, refused or destroyed.
class Ledger::Request {
 public:
  enum class State : std::uint8_t {
    kGranted,
    kRefused,
    kUnsure,    // it waits for a survey
    kAdmitted,  // it waits for evictions, whose space is promised to it
    kBlocked,   // it waits for blobs to be closed, and nothing is evicted for it meanwhile
  };

  /// `on_change` is called with the ledger locked whenever the state changes.
  Request(Ledger& ledger, Wish wish, std::function<void()> on_change = {});
  ~Request();
  Request(const Request&) = delete;
  Request& operator=(const Request&) = delete;

  State state() const;
  /// Whether it is admitted, and space has been freed since the last call.
  bool has_advanced();
  /// Says why it has not been granted.
  Error error() const;

 private:
  friend class Ledger;
  bool is_waiting() const { return state_ != State::kGranted && state_ != State::kRefused; }

  Ledger& ledger_;
  const Wish wish_;
  const Bytes bytes_;
  const std::function<void()> on_change_;
  State state_ = State::kUnsure;
  std::uint64_t surveys_before_ = 0;
  Bytes freed_seen_ = 0;
};

}  // namespace kraken::blob
