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
#include "src/node/blobs/backends/upstream_lists.h"
#include "src/registry/content/store.h"

namespace kraken::backend {
class Backends;
struct Place;
}  // namespace kraken::backend
namespace kraken::metadata {
class Client;
}

namespace kraken::blobs {

/// Names in byte order.
struct NamesPage {
  std::vector<std::string> names;
  bool more = false;                             // others come after the last
  std::optional<content::Staleness> stale = {};  // a backend's part of it is old, or missing
};

/// The first `count` repositories after `after` in a backend, with or without tags. Fewer are the last ones.
net::Task<std::vector<std::string>> repositories_in(const backend::Place& place, std::string after, std::size_t count);

class BackendNames {
 public:
  /// The references outlive it.
  BackendNames(const backend::Backends& backends, metadata::Client& metadata, UpstreamLists& lists, bool write_through)
      : backends_(backends), metadata_(metadata), lists_(lists), write_through_(write_through) {}

  /// Where pushes are to wait for that: returns once the backend names this manifest too. What speaks against it, for
  /// the client; empty: nothing does.
  net::Task<std::string> arrive(Repository repository, std::vector<TagName> tags, Digest digest);

  // A page of the cluster's own names behind `after`, at most `count`, with those that a backend has besides.
  // Without those of a writable backend that takes over two seconds, it is stale. kUnavailable: an upstream's are
  // unknown.
  net::Task<NamesPage> with_tags(NamesPage own, Repository repository, std::string after, std::size_t count);
  net::Task<NamesPage> with_repositories(NamesPage own, std::string after, std::size_t count);

 private:
  /// The first `count` tags after `after` that `place` has, or else `list`, and that were not deleted here.
  net::Task<std::vector<std::string>> visible_tags(const backend::Place& place, Repository repository,
                                                   std::string after, std::size_t count,
                                                   std::optional<UpstreamList> list = {});

  /// `own` without the cached tags that their upstream has deleted. A list may omit tags, so each that `list` lacks is
  /// looked up.
  net::Task<NamesPage> without_deleted(NamesPage own, Repository repository, std::string after, std::size_t count,
                                       UpstreamList list);

  const backend::Backends& backends_;
  metadata::Client& metadata_;
  UpstreamLists& lists_;
  const bool write_through_;
};

}  // namespace kraken::blobs
