#pragma once
// Tells those endpoints of pulls that want it (docs/guides/webhooks.md), from memory: no pull waits for an endpoint,
// and what does not fit while one fails is dropped.
//
// Threads: `add` from any. Lifetime: the Workers stop before the references go; what waits then is lost.

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "http/client.h"
#include "src/core/pull.h"
#include "src/net/loop.h"
#include "src/net/workers.h"
#include "src/node/policy/latest.h"
#include "src/node/replication/endpoints.h"
#include "src/node/replication/event.h"

namespace kraken::replication {

class PullEvents {
 public:
  struct Options {
    std::function<Sender()> sender;
    Duration interval = std::chrono::seconds(1);  // between requests, unless there is more than fits into one
    Duration retry = std::chrono::seconds(1);     // after a failure, until there are `threshold` in a row
    std::size_t together_max = 100;               // events in a request
    std::size_t waiting_max = 10'000;             // events for each endpoint
  };
  PullEvents(Options options, policy::Latest<Endpoints> endpoints, http::Client& client, net::Workers& workers,
             net::Loop& loop);
  ~PullEvents();
  PullEvents(const PullEvents&) = delete;
  PullEvents& operator=(const PullEvents&) = delete;

  /// Whether any endpoint asks for pulls.
  bool are_wanted() const { return endpoints_()->wants_pulls(); }
  void add(const Pull& pull, WallTime time = system_clock().wall());

 private:
  struct Lane;
  /// Sends until nothing waits for the endpoint, and then removes its lane.
  net::Task<void> run(Lane& lane);
  /// Sends one request, and returns whether more events wait.
  net::Task<bool> tell(Lane& lane);

  const Options options_;
  const policy::Latest<Endpoints> endpoints_;
  http::Client& client_;
  const std::string run_;  // of this process: ids of events begin with it
  std::atomic<std::uint64_t> count_{0};
  std::mutex mutex_;                                    // guards the lanes, and what waits in them
  std::map<std::string, std::unique_ptr<Lane>> lanes_;  // by target
  net::WorkerScope scope_;                              // last
};

}  // namespace kraken::replication
