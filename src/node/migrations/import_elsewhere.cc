#include "src/node/migrations/import_elsewhere.h"

#include "src/node/metadata/catalog.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/pages.h"

namespace kraken::migrations {
namespace {

namespace state = metadata::state;

/// Imports the tag, and those manifests of its index that the nodes have.
net::Task<> import_tag(metadata::Client& client, Repository repository, TagName tag) {
  KR_CO_TRY(const auto found, co_await metadata::find_tag(client, repository, tag, metadata::Intent::kChange));
  if (!found.row || !found.row->provenance.is_imported()) {
    KR_CO_TRY(const auto outcome, co_await client.propose(state::NoteElsewhere{repository, tag, std::nullopt}));
    if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "removal of a backend's noted tag"));
    co_return Result<>();
  }
  KR_CO_TRY(const auto root, co_await client.get_manifest(repository, found.row->digest));
  if (!root.row) co_return Result<>();
  co_return co_await metadata::import_stored_parts(client, repository, *root.row);
}

}  // namespace

net::Task<> import_elsewhere(metadata::Client& client, metadata::ShardId shard) {
  Result<> result;
  for (metadata::Pages pages(client, shard, state::ListElsewhere(), metadata::Read::kLinearizable); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const auto& [repository, tag] : page.tags) {
      auto imported = co_await import_tag(client, repository, tag);
      if (!imported && imported.error().code == Code::kCancelled) co_return imported;
      if (!imported) result = std::move(imported);
    }
  }
  co_return result;
}

}  // namespace kraken::migrations
