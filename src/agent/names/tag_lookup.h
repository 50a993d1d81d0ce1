#pragma once
// What a tag points to, as this agent can say it. The cluster decides, and what it confirmed is remembered
// (tag_memory.h).
//
// `stale_without_quorum` falls back to a node's replica or the remembered value, whichever was confirmed later, but
// only after a node has waited out an election, or all are silent. Without either value, it continues as a strict
// lookup, so it never fails where that succeeds. `strict` does so only for a remembered tag that is immutable, and no
// sooner: its protection may have been lifted. A tag that the cluster says is gone is forgotten.
//
// Threads: any loop.

#include <atomic>
#include <string>

#include "src/agent/cluster/cluster.h"
#include "src/agent/names/tag_memory.h"
#include "src/base/metrics.h"
#include "src/base/ttl_cache.h"
#include "src/net/file_pool.h"
#include "src/net/scope.h"

namespace kraken::agent {

class TagLookup {
 public:
  /// All that is passed outlives it.
  TagLookup(Cluster& cluster, TagMemory& memory, net::FilePool& pool, net::Executor executor, bool without_quorum);

  struct Found {
    Digest digest;
    std::optional<registry::Staleness> stale;            // none: linearizable, and confirmed by its upstream
    std::optional<DigestName> pushed_as = std::nullopt;  // as registry::TagValue has it; what is remembered has none
    std::string manifest = {};                           // as Cluster::Tag has it
    TagTraits traits = {};
  };
  enum class Want : std::uint8_t { kDigest, kManifestToo };
  /// kNotFound: a linearizable read found no such tag. kUnavailable.
  net::Task<Found> find(QualifiedTag tag, Want want = Want::kDigest);
  /// Never falls back.
  net::Task<Found> find_strict(QualifiedTag tag, Want want = Want::kDigest);
  /// Whatever a replica has or this agent remembers, without asking for a quorum.
  net::Task<Found> find_stale(QualifiedTag tag);
  /// What the upstream has under a tag that hides it. This is not remembered.
  net::Task<Found> find_upstream(QualifiedTag tag);
  /// As registry::Tags.
  net::Task<registry::Page> tags(Repository repository, std::string after, std::size_t count);
  net::Task<registry::Page> catalog(std::string after, std::size_t count);

  /// Empty, unless the nodes have recently denied this agent a tag that it could pull before.
  std::string problem() const;

  /// Not on a loop. Nothing may be called afterwards.
  void stop();

 private:
  /// For Cluster::tag. A manifest that this agent remembers for the tag is most likely in its cache.
  std::string known_manifest(const QualifiedTag& tag, Want want) const;
  /// Of a linearizable read, or its failure.
  Result<Found> confirmed(const QualifiedTag& tag, Result<Cluster::Tag> said);
  /// The tag stood there, or nowhere, so long ago.
  void learn(const QualifiedTag& tag, const Cluster::Tag& said, Duration age = Duration::zero());
  net::Task<void> save();
  /// The later one of what a replica said, if one did, and what is remembered.
  Result<Found> best(const QualifiedTag& tag, const Result<Cluster::Tag>& said);

  Cluster& cluster_;
  TagMemory& memory_;
  net::FilePool& pool_;
  const bool without_quorum_;
  metrics::Counter& stale_total_ =
      metrics::counter("kr_agent_stale_tags_total",
                       "Tag lookups that the agent served without confirmation by a quorum, and so possibly stale");
  std::atomic<bool> saving_{false};
  std::atomic<MonotonicTime::rep> told_{0};  // when the log last named a tag that may be old
  /// The last such repository, and the error.
  TtlCache<std::pair<std::string, std::string>> denied_{CacheKind::kLastDenial};
  net::Scope scope_;
};

}  // namespace kraken::agent
