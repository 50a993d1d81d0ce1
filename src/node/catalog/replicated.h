#pragma once
// Tags that other clusters have too. Of two pushes of one tag in two clusters the later one stays in both (TagVersion);
// what it replaces can still be pulled by its digest.
//
// A replicated tag skips write-through and preconditions, because its version decides. Threads: any loop.

#include <optional>
#include <string>

#include "src/base/metrics.h"
#include "src/core/tag_version.h"
#include "src/node/catalog/catalog.h"

namespace kraken::catalog {

/// A clock that is further ahead would win every tag for as long: what it says is refused.
inline constexpr Duration kClockAheadMax = std::chrono::minutes(10);

/// What another cluster says of a tag.
struct ReplicatedTag {
  Repository repository;
  TagName tag;
  std::optional<Digest> manifest;  // which the repository has; none: it was deleted
  TagVersion version;
  std::string from;  // the cluster that says so, which may have heard it itself
};
/// What the tag names from now on: that, or a later push; none: it is deleted. kInvalidArgument: a clock is wrong.
/// kNotFound: the repository has no such manifest.
net::Task<std::optional<TagRow>> take_tag(Catalog& catalog, ReplicatedTag told);

/// The manifest was deleted there, at `time_ms` if that is known. It stays while a tag names it, or if it was pushed
/// later. kConflict: an index of the repository lists it.
net::Task<> drop_untagged(Catalog& catalog, Repository repository, Digest manifest, std::string from,
                          std::optional<std::uint64_t> time_ms = std::nullopt);

/// Whether a delete here supersedes that push of a tag or manifest.
net::Task<bool> was_deleted_after(Catalog& catalog, Repository repository, std::variant<TagName, Digest> reference,
                                  PushStamp push);

/// Their number, for who wants it served from the start.
metrics::Counter& conflicts();

struct Versioned {
  std::optional<TagRow> row;  // none: no such tag
  /// Of the row, or of its delete; none where the tag was deleted before this cluster had remotes, or never was.
  std::optional<TagVersion> version;
  std::uint64_t revision = 0;  // of the row, or of the delete
};
/// A linearizable read, which gives the value its version if it has none.
net::Task<Versioned> versioned_tag(Catalog& catalog, Repository repository, TagName tag);

}  // namespace kraken::catalog
