#pragma once
// Finds the manifest that a request's revision stands for. Threads: any loop.

#include <atomic>

#include "src/base/ttl_cache.h"
#include "src/registry/content/store.h"
#include "src/registry/hub/imports.h"
#include "src/registry/hub/listing.h"
#include "src/registry/hub/responses.h"

namespace kraken::hub {

class Revisions {
 public:
  struct Found {
    ImportState state = ImportState::kReady;
    std::shared_ptr<const Revision> revision = nullptr;  // if it is kReady
    std::optional<content::Staleness> stale = {};
    bool is_mirrored = false;
  };

  /// The references outlive it.
  Revisions(const content::Store& store, Imports& imports, net::FilePool& pool)
      : store_(store), imports_(imports), listings_(pool) {}

  /// Waits for a running import. A download is many requests, and a lookup at an upstream may wait for a second. So
  /// requests for files share the lookup of the last second, until one is repeated, which begins another download.
  /// `file_request` tells them apart, and is empty for other requests.
  net::Task<Found> find(const content::Permit& permit, Request request, std::string file_request);
  /// The part that has this file of a listing.
  net::Task<Found> find_file(const content::Permit& permit, Request request, const Revision& listing,
                             const artifact::File& file);

 private:
  struct Polled {
    std::string reference;  // as in Import
    WallTime at;
    auto owned() const { return std::tie(reference); }
  };

  struct Lookup {
    Found found;
    std::uint64_t serial = 0;
    auto owned() const { return std::tie(found.revision); }
  };

  /// What clients have asked of a group that is not imported.
  struct Demand {
    std::size_t files = 0;
    bool has_failed = false;
  };

  /// Has a group imported once clients have asked for enough of its files. None: this file is imported by itself.
  net::Task<std::optional<Found>> find_group(const content::Permit& permit, Request request, TagName tag,
                                             std::size_t files);
  /// Replaces the one file of a listing's manifest by those that it lists.
  net::Task<Found> expand(const content::Permit& permit, Found found);
  /// Whether the request has not shared this lookup before. From now on it has.
  bool begins_sharing(const Lookup& lookup, const std::string& file_request);
  net::Task<Found> find_tag(const content::Permit& permit, Request request, TagName tag);
  net::Task<Import> await_import(ImportRequest request);
  net::Task<Found> read_polled(const content::Permit& permit, Request request, TagName tag, std::string reference);
  /// `may_abbreviate`: the nodes can find a manifest by its first 40 digits.
  net::Task<Found> read(const content::Permit& permit, Request request, content::Reference reference,
                        bool may_abbreviate);
  void remember(const QualifiedTag& name, std::string reference);

  const content::Store& store_;
  Imports& imports_;
  Listings listings_;
  // Clients make two requests for each file. These keep them from reaching a node.
  TtlCache<std::shared_ptr<const Revision>> by_commit_{CacheKind::kHubCommits};  // listings are not expanded
  TtlCache<std::shared_ptr<const Revision>> by_part_{CacheKind::kHubParts};
  TtlCache<Demand> demands_{CacheKind::kHubGroups};
  TtlCache<Polled> polled_{CacheKind::kHubPolls};
  TtlCache<Lookup> by_branch_{CacheKind::kHubBranches};
  TtlCache<bool> sharing_{CacheKind::kHubSharedLookups};  // by a lookup's serial and a request
  std::atomic<std::uint64_t> lookups_{0};
};

}  // namespace kraken::hub
