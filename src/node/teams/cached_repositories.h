#pragma once
// Which upstream each cached repository came from, and whether it is private there. The records are replicated
// settings, so they outlast restarts, outages and changes of the configuration. Threads: any.

#include <map>
#include <mutex>
#include <optional>
#include <set>

#include "src/api/messages/teams.h"
#include "src/node/metadata/client.h"

namespace kraken::teams {

class CachedRepositories {
 public:
  explicit CachedRepositories(metadata::Client& metadata) : metadata_(metadata) {}

  /// Applies a stored row. None removes it.
  void set(const std::string& repository, std::optional<CachedFrom> record);
  std::optional<CachedFrom> find(std::string_view repository) const;
  std::map<std::string, CachedFrom, std::less<>> all() const;
  bool has_private() const;

  /// Writes nothing if the repository has that record.
  net::Task<> record(Repository repository, CachedFrom record);
  /// One of the repository's manifests, for checking a pull secret.
  net::Task<std::optional<Digest>> any_manifest(Repository repository) const;
  /// Removes the records of repositories that have long been empty. `filled`: all that have a manifest.
  net::Task<> forget_empty(std::set<std::string> filled) const;

 private:
  metadata::Client& metadata_;
  mutable std::mutex mutex_;  // guards the rest
  std::map<std::string, CachedFrom, std::less<>> records_;
  std::size_t private_count_ = 0;
};

}  // namespace kraken::teams
