#pragma once
// The last complete lists of tags and referrers that upstreams have given. A list is complete, stale, or an error; a
// part is never returned. Threads: any loop. Lifetime: the Workers stop before the backends go.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/ttl_cache.h"
#include "src/net/workers.h"
#include "src/node/blobs/runs.h"

namespace kraken::backend {
struct Place;
}

namespace kraken::catalog {

struct UpstreamList {
  std::shared_ptr<const std::vector<std::string>> names;  // in byte order
  bool exists = true;                      // false: the upstream lacks the repository, or has no such lists
  std::optional<Duration> stale_age = {};  // set if its period is over, and no newer one could be had in time
};

class UpstreamLists {
 public:
  /// A list is reused for `ttl`, and at least a second for each of its pages.
  UpstreamLists(net::Workers& workers, net::Executor executor, Duration ttl)
      : ttl_(ttl), scope_(workers, std::move(executor), net::StopStage::kLast) {}

  /// kUnavailable: unknown. A listing that takes long goes on, so that a later call gets it. kTooLarge names a limit.
  net::Task<UpstreamList> get(const backend::Place& place, std::string prefix);

 private:
  struct Kept {
    UpstreamList list;
    MonotonicTime listed;
    MonotonicTime failed = MonotonicTime::min();
    std::optional<Error> excess = {};  // instead of the names: the limit that they exceed
    Result<UpstreamList> result() const {
      if (excess) return std::unexpected(*excess);
      return list;
    }
    auto owned() const { return std::tie(list.names, excess); }
  };
  std::optional<Kept> find(const std::string& key) const;
  Duration period_of(const Kept& kept) const;
  void keep(const std::string& key, Kept kept);
  net::Task<> refresh(const backend::Place& place, std::string prefix, std::string key);

  const Duration ttl_;
  // There are two, so that a few long lists do not displace all others.
  TtlCache<Kept> short_{CacheKind::kShortLists};
  TtlCache<Kept> long_{CacheKind::kLongLists};
  blobs::Runs runs_;
  net::WorkerScope scope_;  // last
};

}  // namespace kraken::catalog
