#pragma once
// What the parts of a Scheduler share. Each part owns its state, and reaches the others through their interfaces.
// Internal to src/p2p. Threads: the scheduler's loop.

#include <array>

#include "src/base/metrics.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "src/p2p/scheduler.h"
#include "src/p2p/session.h"

namespace kraken::p2p {

class Dialer;
class Links;
class Listener;
class NodeFetcher;
class PeerSearch;
class Planner;
class Receiver;
class Sessions;
class Tracking;
class Uploader;
class Verifier;

struct Metrics {
  Metrics();
  metrics::Counter& from_origins;
  metrics::Counter& from_peers;
  metrics::Counter& fallback;
  metrics::Counter& ranges;
  metrics::Counter& across_zones;
  metrics::Counter& given;
  metrics::Counter& pieces_given;
  metrics::Counter& bad_pieces;
  metrics::Counter& discarded;
  metrics::Counter& dials_failed;
  metrics::Counter& dialled;
  metrics::Counter& reused;
  metrics::Counter& refused;
  metrics::Counter& denied;
  metrics::Counter& downloads_done;
  metrics::Counter& downloads_failed;
  metrics::Gauge& links;
  metrics::Gauge& torrents;
  std::array<metrics::Counter*, kBreachCount> breaches{};
};

using SessionPtr = std::shared_ptr<Session>;
using LinkPtr = std::shared_ptr<Link>;

/// Runs a job on the pool, however long that is full.
template <class Job>
auto run_patiently(net::FilePool& pool, Job job) -> decltype(pool.run(job)) {
  for (;;) {
    auto result = co_await pool.run(job);
    if (result || result.error().code != Code::kOverloaded) co_return result;
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(2)));
  }
}

struct Context {
  net::Loop& loop;
  net::FilePool& pool;
  SchedulerOptions options;
  PieceStore& store;
  Announcer* announcer;
  struct {
    Sessions* sessions;
    Planner* planner;
    Tracking* tracking;
    Listener* listener;
    Dialer* dialer;
    PeerSearch* search;
    Links* links;
    Uploader* uploader;
    Verifier* verifier;
    Receiver* receiver;
    NodeFetcher* fetcher;
  } parts;
  Metrics counters{};
  SchedulerStats totals{};
  bool stopped = false;
  net::Scope scope{loop.executor()};  // stopped before any part is destroyed
};

class Part {
 public:
  explicit Part(Context& context) : context_(context) {}
  Part(const Part&) = delete;
  Part& operator=(const Part&) = delete;

 protected:
  static MonotonicTime now() { return system_clock().monotonic(); }
  /// How long until a limit lets so many bytes pass.
  static Duration delay(TokenBucket& bucket, std::uint64_t bytes);
  static net::Task<void> pause(Duration delay);

  Sessions& sessions() const { return *context_.parts.sessions; }
  Planner& planner() const { return *context_.parts.planner; }
  Tracking& tracking() const { return *context_.parts.tracking; }
  Listener& listener() const { return *context_.parts.listener; }
  Dialer& dialer() const { return *context_.parts.dialer; }
  PeerSearch& search() const { return *context_.parts.search; }
  Links& links() const { return *context_.parts.links; }
  Uploader& uploader() const { return *context_.parts.uploader; }
  Verifier& verifier() const { return *context_.parts.verifier; }
  Receiver& receiver() const { return *context_.parts.receiver; }
  NodeFetcher& fetcher() const { return *context_.parts.fetcher; }

  Context& context_;
  net::Loop& loop_ = context_.loop;
  net::FilePool& pool_ = context_.pool;
  const SchedulerOptions& options_ = context_.options;
  PieceStore& store_ = context_.store;
  Announcer* const announcer_ = context_.announcer;
  Metrics& counters_ = context_.counters;
  SchedulerStats& totals_ = context_.totals;
  const bool& stopped_ = context_.stopped;
  net::Scope& scope_ = context_.scope;
};

/// One more reader of the session (download.cc).
std::shared_ptr<Download> add_reader(Context& context, SessionPtr session);

}  // namespace kraken::p2p
