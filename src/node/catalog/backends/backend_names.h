#pragma once
// Tag and repository names in backends: listing them together with the catalog's, and waiting for a write-back.
// Threads: any.

#include <optional>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/core/digest.h"
#include "src/core/names.h"
#include "src/net/task.h"
#include "src/node/catalog/backends/upstream_lists.h"
#include "src/node/catalog/catalog.h"

namespace kraken::backend {
class Backends;
struct Place;
}  // namespace kraken::backend

namespace kraken::catalog {

/// The first `count` repositories after `after` in a backend, with or without tags. Fewer are the last ones.
net::Task<std::vector<std::string>> repositories_in(const backend::Place& place, std::string after, std::size_t count);

class BackendNames {
 public:
  /// The references outlive it.
  BackendNames(const backend::Backends& backends, Catalog& catalog, UpstreamLists& lists)
      : backends_(backends), catalog_(catalog), lists_(lists) {}

  /// Waits until the backend's tags name this manifest too. It returns a warning for the client, or an empty text.
  net::Task<std::string> arrive(Repository repository, std::vector<TagName> tags, Digest digest);

  // A page of the cluster's own names behind `after`, at most `count`, with those that a backend has besides.
  // Without those of a writable backend that takes over two seconds, it is stale. kUnavailable: an upstream's are
  // unknown.
  net::Task<registry::Page> with_tags(registry::Page own, Repository repository, std::string after, std::size_t count);
  net::Task<registry::Page> with_repositories(registry::Page own, std::string after, std::size_t count);

 private:
  /// The first `count` tags after `after` that `place` has, or else `list`, and that were not deleted here.
  net::Task<std::vector<std::string>> visible_tags(const backend::Place& place, Repository repository,
                                                   std::string after, std::size_t count,
                                                   std::optional<UpstreamList> list = {});

  /// `own` without the cached tags that their upstream has deleted. A list may omit tags, so each that `list` lacks is
  /// looked up.
  net::Task<registry::Page> without_deleted(registry::Page own, Repository repository, std::string after,
                                            std::size_t count, UpstreamList list);

  const backend::Backends& backends_;
  Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
  UpstreamLists& lists_;
};

}  // namespace kraken::catalog
