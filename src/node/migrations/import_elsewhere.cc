#include "src/node/migrations/import_elsewhere.h"

#include "src/node/catalog/lookup.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/pages.h"

namespace kraken::migrations {
namespace {

namespace state = metadata::state;

/// Imports the tag, and those manifests of its index that the nodes have.
net::Task<> import_tag(catalog::Catalog& catalog, Repository repository, TagName tag) {
  metadata::Client& client = catalog.metadata();
  KR_CO_TRY(const auto found, co_await catalog::find_tag(catalog, repository, tag, catalog::Intent::kChange));
  if (!found.row || !found.row->provenance.is_imported()) {
    KR_CO_TRY(const auto outcome, co_await client.propose(state::NoteElsewhere{repository, tag, std::nullopt}));
    if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "removal of a backend's noted tag"));
    co_return Result<>();
  }
  KR_CO_TRY(const auto root, co_await client.manifests.get(repository, found.row->digest));
  if (!root.row) co_return Result<>();
  co_return co_await catalog::import_stored_parts(catalog, repository, *root.row);
}

}  // namespace

net::Task<> import_elsewhere(catalog::Catalog& catalog, metadata::ShardId shard) {
  metadata::Client& client = catalog.metadata();
  Result<> result;
  for (metadata::Pages pages(client, shard, state::ListElsewhere(), metadata::Read::kLinearizable); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const auto& [repository, tag] : page.tags) {
      auto imported = co_await import_tag(catalog, repository, tag);
      if (!imported && imported.error().code == Code::kCancelled) co_return imported;
      if (!imported) result = std::move(imported);
    }
  }
  co_return result;
}

}  // namespace kraken::migrations
