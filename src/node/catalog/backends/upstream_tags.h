#pragma once
// Paces a node's lookups of tags at upstreams. A caller gets the answer to a request that began after it arrived. A tag
// has one request at a time and at most one a second, which all callers that have arrived by then share.
//
// Threads: any loop. Lifetime: the scope is stopped before this goes.

#include <functional>
#include <memory>
#include <string>

#include "src/base/ttl_cache.h"
#include "src/core/digest.h"
#include "src/node/blobs/runs.h"

namespace kraken::catalog {

class UpstreamTags {
 public:
  static constexpr Duration kInterval = std::chrono::seconds(1);
  /// A request that takes longer is late. Callers with a cached value then stop waiting.
  static constexpr Duration kLateAfter = std::chrono::seconds(2);
  /// The others wait this long.
  static constexpr Duration kFirstPatience = std::chrono::milliseconds(2800);

  struct Answer {
    Digest digest;
    bool is_current = true;  // false: the upstream says so, or its request was late and began before the caller arrived
  };
  using Request = std::function<net::Task<Answer>(std::shared_ptr<blobs::Run>)>;

  explicit UpstreamTags(net::Scope& scope) : scope_(scope) {}

  /// Sends `request`, unless another caller's is shared. kDeadlineExceeded: a request is late, and continues. Only a
  /// caller without a cached value gets the result of a late request that began before it arrived.
  net::Task<Answer> ask(std::string name, bool is_cached, Request request);

 private:
  struct Round;
  /// The round that runs or waits for its turn, or else a new one.
  std::shared_ptr<Round> join(const std::string& name, const Request& request);
  net::Task<> send(std::string name, Request request, std::shared_ptr<Round> round);

  net::Scope& scope_;
  TtlCache<MonotonicTime> turns_{CacheKind::kTagTurns};  // when a tag's next request may begin; gone once it may
  blobs::Runs rounds_;
};

}  // namespace kraken::catalog
