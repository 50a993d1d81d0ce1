#pragma once
// Has a node check each request for a private upstream image, which also lends it the pull secret. Earlier verdicts
// stand in while the nodes or the upstream are down. Threads: any loop.

#include "src/agent/cluster/cluster.h"
#include "src/base/ttl_cache.h"
#include "src/registry/auth/guesses.h"
#include "src/registry/auth/secret_review.h"

namespace kraken::agent {

class SecretReviewer {
 public:
  /// The cluster outlives it.
  explicit SecretReviewer(Cluster& cluster);
  net::Task<access::SecretVerdict> review(access::SecretReview request, std::string address);

 private:
  struct DatedVerdict {
    access::SecretVerdict verdict;
    WallTime given;
    auto owned() const { return std::tie(verdict.challenge, verdict.message); }
  };

  Cluster& cluster_;
  std::string salt_;  // keeps the keys of known_ from being password hashes
  TtlCache<DatedVerdict> known_{CacheKind::kSecretVerdicts};
  access::Guesses guesses_;  // against known_
};

}  // namespace kraken::agent
