#pragma once
// Asks a node about each request, so that revocations apply at once. While no node responds, a client can repeat what a
// node approved for the same address, credentials and repository in the last twelve hours. Threads: any loop.

#include <string>

#include "src/agent/cluster/cluster.h"
#include "src/base/ttl_cache.h"
#include "src/registry/auth/guesses.h"
#include "src/registry/auth/review.h"

namespace kraken::agent {

class Reviewer {
 public:
  /// The cluster outlives it.
  explicit Reviewer(Cluster& cluster);

  /// kNotFound: the node does not review requests. kDenied: it rejects this agent. kUnavailable.
  net::Task<access::ReviewResult> review(access::Review request);

 private:
  std::string key_of(const access::Review& request) const;

  Cluster& cluster_;
  const std::size_t node_;  // always the same one, which counts failed logins and caches good ones
  std::string secret_;      // keeps the keys of approved_ from being password hashes
  TtlCache<access::ReviewResult> approved_{CacheKind::kApprovals};
  access::Guesses guesses_;  // against approved_
};

}  // namespace kraken::agent
