#pragma once
// Keeps pinned images whole. Every node knows their blobs, for repair. The leader of the first shard fetches what the
// nodes lack. Threads: any. Lifetime: the Workers stop before the references go.

#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "src/base/problems.h"
#include "src/base/ttl_cache.h"
#include "src/net/loop.h"
#include "src/node/blobs/service.h"
#include "src/node/catalog/catalog.h"
#include "src/node/jobs/leadership.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/upkeep/cache_pins.h"

namespace kraken::upkeep {

class PinKeeper {
 public:
  /// `on_more` is called when further blobs have become pinned.
  PinKeeper(catalog::Catalog& catalog, blobs::Service& service, metadata::SettingsFollower& settings,
            std::function<void()> on_more, jobs::Leadership& leadership, net::Workers& workers, net::Loop& loop);

  bool is_pinned(const Digest& digest) const;

 private:
  net::Task<> step();
  net::Task<> refresh();
  net::Task<> complete_all();
  net::Task<> complete(std::string pin);

  catalog::Catalog& catalog_;
  blobs::Service& service_;
  metadata::Client& metadata_ = catalog_.metadata();
  metadata::SettingsFollower& settings_;
  const std::function<void()> on_more_;
  const jobs::Leadership& leadership_;
  Duration pause_{};
  net::Event changed_;
  TtlCache<bool> imported_{CacheKind::kImportedPins};  // by repository and digest
  mutable std::mutex mutex_;                           // guards blobs_
  std::set<Digest> blobs_;
  ProblemReporter problems_{ProblemCode::kContent, ProblemSubject::shared("pins")};
  net::WorkerScope scope_;  // last
};

}  // namespace kraken::upkeep
