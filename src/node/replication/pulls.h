#pragma once
// Who hears of pulls at this node: retention, the record, webhooks and the audit log. No pull waits for any of them.
// Threads: any. What is passed to the constructor outlives it.

#include <mutex>
#include <vector>

#include "src/node/access/gate.h"
#include "src/node/replication/pull_events.h"
#include "src/node/upkeep/pull_notes.h"
#include "src/node/upkeep/pull_record.h"
#include "src/registry/oci/registry.h"

namespace kraken::replication {

class Pulls final : public registry::PullListener {
 public:
  struct Deps {
    upkeep::PullNotes& notes;
    upkeep::PullRecord& record;
    PullEvents& events;
    metadata::Client& metadata;
    access::Gate* gate;                 // null without authentication
    std::vector<std::string> scanners;  // their pulls are events, but no use of the image
  };
  Pulls(Deps deps, net::Workers& workers, net::Loop& loop);

  void pulled(const Pull& pull) override;
  void checked(const Pull& pull) override;

 private:
  /// Passes the waiting pulls to the audit log and the webhooks.
  net::Task<void> pass_on();

  const Deps deps_;
  metrics::Counter& dropped_;
  std::mutex mutex_;
  std::vector<access::TimedPull> waiting_;  // guarded by mutex_
  net::WorkerScope scope_;                  // last
};

}  // namespace kraken::replication
