#pragma once
// What the cluster says of a manifest that is asked for by its digest: whether the repository has it, and what type it
// was pushed as. An agent's cache knows no repositories, so without this it would answer 200 where a node answers 404.
//
// A pull finds each digest in what it read just before, so nothing is asked for what the cluster confirmed, or a
// manifest named, within a minute. Where no node answers, the cache decides alone. Threads: any loop.

#include <mutex>
#include <optional>
#include <string>
#include <tuple>

#include "src/agent/cluster/cluster.h"
#include "src/agent/names/named_blobs.h"
#include "src/base/ttl_cache.h"
#include "src/core/manifest.h"

namespace kraken::agent {

class ManifestNames {
 public:
  ManifestNames(Cluster& cluster, NamedBlobs& blobs) : cluster_(cluster), blobs_(blobs) {}

  /// Whether only an index has vouched for the manifest. True once per minute: the caller then calls `report`.
  bool take_unreported(const Repository& repository, const Digest& digest);
  /// Tells a node that the manifest was served, so that it is in the catalog.
  net::Task<void> report(Repository repository, Digest digest);
  /// kNotFound: the repository has no such manifest.
  net::Task<void> check(Repository repository, Digest digest);
  /// For a manifest that does not say its type itself; `guess` where no node says it.
  net::Task<std::string> type(Repository repository, Digest digest, std::string guess);
  /// The cluster has just said that a tag of the repository points there.
  void confirm(const Repository& repository, const Digest& digest);
  /// What a manifest names is in its repository as surely as the manifest is.
  void add_children(const Repository& repository, const Digest& digest, const Manifest& manifest);

 private:
  struct NameRecord {
    std::string type;  // "": not asked for
    MonotonicTime confirmed{};
    std::optional<MonotonicTime> reported;  // when a node last heard of this manifest itself
    auto owned() const { return std::tie(type); }
  };
  std::optional<NameRecord> find(const std::string& name) const { return known_.find(name, WallTime()); }
  void keep(const std::string& name, NameRecord record) {
    known_.add(name, std::move(record), WallTime::max(), WallTime());
  }
  void learn(const std::string& name, std::string type, MonotonicTime confirmed);

  Cluster& cluster_;
  NamedBlobs& blobs_;
  std::mutex mutex_;                                       // held while a record is changed
  TtlCache<NameRecord> known_{CacheKind::kManifestNames};  // by repository@digest
};

}  // namespace kraken::agent
