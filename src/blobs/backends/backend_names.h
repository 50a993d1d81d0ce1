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
  bool more = false;  // others come after the last
};

/// The first `count` repositories after `after` in a backend, with or without tags. Fewer are the last ones.
net::Task<std::vector<std::string>> repositories_in(const backend::Place& place, std::string after, std::size_t count);

class BackendNames {
 public:
  /// Both outlive it.
  BackendNames(const backend::Backends& backends, metadata::Client& metadata, bool write_through = false)
      : backends_(backends), metadata_(metadata), write_through_(write_through) {}

  /// Where pushes are to wait for that: returns once the backend names this manifest too. What speaks against it, for
  /// the client; empty: nothing does.
  net::Task<std::string> arrive(Repository repository, std::vector<TagName> tags, Digest digest);

  // A page of the cluster's own names behind `after`, at most `count`, with those that a backend has besides; without
  // them where it does not answer within two seconds.
  net::Task<NamesPage> with_tags(NamesPage own, Repository repository, std::string after, std::size_t count);
  net::Task<NamesPage> with_repositories(NamesPage own, std::string after, std::size_t count);

 private:
  /// The first `count` tags after `after` that `place` has and that were not deleted here.
  net::Task<std::vector<std::string>> visible_tags(const backend::Place& place, Repository repository,
                                                   std::string after, std::size_t count);

  const backend::Backends& backends_;
  metadata::Client& metadata_;
  const bool write_through_;
};

}  // namespace kraken::blobs
