#pragma once
// Whether a blob may be served under a repository's name. The cache knows only digests, so a node is asked, and asked
// again after a minute. While no node responds, its last verdict holds for p2p.grace, or until the agent restarts.
// Threads: any loop.

#include <atomic>
#include <string>

#include "src/agent/cluster/cluster.h"
#include "src/base/ttl_cache.h"

namespace kraken::agent {

class NamedBlobs {
 public:
  /// `is_on`: `agent.access` is `repository`. The cluster outlives it.
  NamedBlobs(Cluster& cluster, bool is_on, Duration grace) : cluster_(cluster), is_on_(is_on), grace_(grace) {}

  /// What to do with a name that no node has confirmed or refused, if none responds.
  enum class Unconfirmed : std::uint8_t { kRefuse, kServe };

  /// kNotFound: the repository does not have the blob. kDenied: this agent may not pull it. kUnavailable.
  net::Task<void> confirm(std::string repository, Digest digest, Unconfirmed unconfirmed);
  /// `confirm`, if `is_on`.
  net::Task<void> check(std::string repository, Digest digest);
  /// By the last verdict, without asking.
  bool was_confirmed(const std::string& repository, const Digest& digest) const;
  /// A node has just given this verdict.
  void record(const std::string& repository, const Digest& digest, Result<> outcome);

 private:
  struct Verdict {
    WallTime given;
    Result<> outcome;
    auto owned() const { return std::tie(outcome); }
  };

  Cluster& cluster_;
  const bool is_on_;
  const Duration grace_;
  TtlCache<Verdict> verdicts_{CacheKind::kNamedBlobs};  // by the hash of both names
};

}  // namespace kraken::agent
