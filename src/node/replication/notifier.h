#pragma once
// Tells endpoints of pushes and deletes, by tasks of the log: at least once, and those of a shard in their order. One
// that does not answer holds up no other; what it was not told of waits, for at most a week.
//
// Threads: one loop; `wake` from any. Lifetime: the Workers stop before the references go.

#include <functional>
#include <memory>
#include <string>

#include "http/client.h"
#include "src/net/loop.h"
#include "src/node/jobs/leadership.h"
#include "src/node/metadata/client.h"
#include "src/node/policy/latest.h"
#include "src/node/replication/endpoints.h"
#include "src/node/replication/event.h"

namespace kraken::replication {

class Notifier {
 public:
  struct Options {
    std::function<Sender()> sender;
    Duration look_interval = std::chrono::seconds(30);  // a led shard is read at least this often
    Duration retry = std::chrono::seconds(1);           // after a failure, until there are `threshold` in a row
    Duration keep = std::chrono::hours(24 * 7);
  };
  Notifier(Options options, policy::Latest<Endpoints> endpoints, metadata::Client& metadata, http::Client& client,
           jobs::Leadership& leadership, net::Workers& workers, net::Loop& loop);
  ~Notifier();
  Notifier(const Notifier&) = delete;
  Notifier& operator=(const Notifier&) = delete;

  /// The shard may have something to tell.
  void wake(metadata::ShardId shard);

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace kraken::replication
