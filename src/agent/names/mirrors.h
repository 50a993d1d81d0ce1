#pragma once
// Resolves `?ns=` by asking the cluster. Answers are cached for a minute and saved to a file, so that an agent keeps
// upstreams apart while the cluster is unreachable. Threads: any loop.

#include <filesystem>
#include <map>
#include <mutex>

#include "src/agent/cluster/cluster.h"
#include "src/net/file_pool.h"

namespace kraken::agent {

class Mirrors final : public registry::Mirrors {
 public:
  /// Reads the file. The references outlive this.
  Mirrors(Cluster& cluster, net::FilePool& pool, std::filesystem::path file);
  net::Task<std::optional<Repository>> find(std::string host, Repository repository) override;
  net::Task<bool> may_be_own(std::string host) override;

 private:
  /// A host and a repository. The repository is "*" where the cluster ignores the host.
  using Key = std::pair<std::string, std::string>;
  struct Entry {
    std::optional<Repository> local;
    MonotonicTime fresh_until{};
  };
  std::optional<Entry> cached(const std::string& host, const Repository& repository) const;
  bool is_upstream(const std::string& host) const;
  // These two return whether the file is now out of date.
  bool forget(const std::string& host, const Repository& repository);
  bool learn(const std::string& host, const Repository& repository, const std::optional<Repository>& local);
  Result<> save();

  Cluster& cluster_;
  net::FilePool& pool_;
  const std::filesystem::path file_;
  std::mutex file_mutex_;  // taken before mutex_
  mutable std::mutex mutex_;
  std::map<Key, Entry> entries_;  // guarded by mutex_
};

/// GET /registries, relayed to the nodes.
void add_registries_route(http::Router& router, Cluster& cluster);

}  // namespace kraken::agent
