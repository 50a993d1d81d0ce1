#pragma once
// Deletes a repository: each manifest with its tags, indexes before what they list. Not at once: whoever reads
// meanwhile finds a part of it, and a repeat goes on where one broke off. What is pushed meanwhile stays, and so do
// protected tags. The blobs are collected as after any delete. Threads: any loop.

#include <cstdint>

#include "src/node/catalog/catalog.h"
#include "src/node/metadata/client.h"
#include "src/node/upkeep/throttle.h"

namespace kraken::upkeep {

struct RepositoryContent {
  std::uint64_t tags = 0;
  std::uint64_t untagged = 0;  // manifests that neither a tag nor an index names
};
/// kNotFound: there is no such repository.
net::Task<RepositoryContent> content_of(catalog::Catalog& catalog, Repository repository);

struct Removal {
  std::uint64_t manifests = 0;
  std::uint64_t tags = 0;
  std::uint64_t left = 0;  // that are protected, or listed by an index with such a tag
  bool more = false;       // the time was over first: call it again
};
/// Told after each step. An error ends the removal.
using RemovalProgress = std::function<Result<>(const Removal&)>;
/// Works in steps that give way to pushes; without `progress`, for half a minute at most.
net::Task<Removal> remove_repository(catalog::Catalog& catalog, PushLoad push_load, Repository repository,
                                     RequestInfo request = {}, RemovalProgress progress = {});

}  // namespace kraken::upkeep
