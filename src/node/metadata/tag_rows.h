#pragma once
// The rows of tags and manifests, as `Client::tags` and `Client::manifests`. No backend is asked and no rule is applied
// here; src/node/catalog does both. Threads: any loop.

#include <optional>
#include <string>
#include <vector>

#include "src/core/digest_name.h"
#include "src/node/metadata/port.h"
#include "src/node/metadata/state/commands.h"
#include "src/node/metadata/state/queries.h"

namespace kraken::metadata {

class Client;

using state::ManifestRow;
using state::TagRow;

struct TagFound {
  std::optional<TagRow> row;                           // none: no such tag
  bool tombstone = false;                              // it was deleted here, so a backend's value must not be served
  std::optional<DigestName> pushed_as = std::nullopt;  // the SHA-512 by which the manifest was pushed with the tag
  bool is_unconfirmed = false;                         // its upstream failed or was slow
  std::optional<Staleness> stale = std::nullopt;       // none: linearizable
};

struct ManifestFound {
  std::optional<ManifestRow> row;
  std::optional<ManifestRow> tombstone = std::nullopt;
};

struct TagsPage {
  bool repository_known = false;
  std::vector<state::NamedTag> tags;  // in byte order
  bool more = false;
};

struct RepositoriesPage {
  std::vector<Repository> repositories;  // in byte order, over all shards
  bool more = false;
};

class TagRows {
 public:
  explicit TagRows(Client& client) : client_(client) {}

  net::Task<TagFound> get(Repository repository, TagName tag, Read read = Read::kLinearizable);
  /// Returns what some replica has, with or without a quorum.
  net::Task<TagFound> get_stale(Repository repository, TagName tag);
  /// Returns at most `limit` and at most state::kPageMax tags. An empty `after` starts at the first.
  net::Task<TagsPage> list(Repository repository, std::string after, std::uint32_t limit);
  /// Merges the repositories that have a tag, from all shards. It fails if any shard does not respond.
  net::Task<RepositoriesPage> list_repositories(std::string after, std::uint32_t limit);
  /// Returns one page of the tags after `after`, up to `until`, that are deleted while a backend may have them.
  net::Task<std::vector<std::string>> list_tombstones(Repository repository, std::string after, std::string until);
  /// Records that the backend no longer has the tag. A tombstone of another revision stays.
  net::Task<> clear_tombstone(Repository repository, TagName tag, std::uint64_t revision);
  /// Returns what a backend last said about a tag without a row, as some replica knows it.
  net::Task<std::optional<Digest>> get_elsewhere(Repository repository, TagName tag);

 private:
  Client& client_;
};

class ManifestRows {
 public:
  explicit ManifestRows(Client& client) : client_(client) {}

  net::Task<ManifestFound> get(Repository repository, Digest manifest, Read read = Read::kLinearizable);
  net::Task<state::NamesAnswer> get_names(Repository repository, Digest manifest);
  /// Returns one page, in the order of digests.
  net::Task<state::ReferrersAnswer> list_referrers(Repository repository, Digest subject, std::optional<Digest> after);
  /// Gives rows to the referrers and indexes that lack them, a thousand manifests at a time.
  net::Task<> index_referrers(Repository repository);

 private:
  Client& client_;
};

}  // namespace kraken::metadata
