#include "src/node/migrations/count_usage.h"

#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/pages.h"

namespace kraken::migrations {
namespace {

namespace state = metadata::state;
using metadata::Read;

constexpr std::size_t kSizesPerEntry = 1000;

net::Task<state::SizedManifest> with_sizes(metadata::Client& metadata, state::ManifestUse use) {
  std::vector<Digest>& digests = use.row.references;
  digests.push_back(use.name.manifest);
  std::vector<std::uint64_t> sizes(digests.size());
  for (std::size_t i = 0; i < digests.size() && !use.row.push.is_import(); ++i) {
    const auto metainfo = co_await metadata.blobs.get_metainfo(digests[i]);
    if (!metainfo && metainfo.error().code != Code::kNotFound) co_return std::unexpected(metainfo.error());
    if (metainfo) sizes[i] = metainfo->length;
  }
  co_return state::SizedManifest{std::move(use.name), use.row.push, std::move(sizes)};
}

net::Task<> count_pages(metadata::Client& metadata, metadata::ShardId shard, std::uint64_t uncounted_at) {
  state::CountManifests command;
  std::size_t sizes = 0;
  const state::ListManifests all{.uncounted = true};
  for (metadata::Pages pages(metadata, shard, all, Read::kLinearizable, metadata::Pace::kBackground);
       pages.has_next();) {
    KR_CO_TRY(auto page, co_await pages.next());
    for (state::ManifestUse& use : page.manifests) {
      KR_CO_TRY(auto sized, co_await with_sizes(metadata, std::move(use)));
      sizes += sized.sizes.size();
      command.manifests.push_back(std::move(sized));
      if (sizes < kSizesPerEntry) continue;
      KR_CO_CHECK(co_await metadata.propose_to(shard, std::exchange(command, {})));
      sizes = 0;
    }
  }
  command.completes = uncounted_at;
  KR_CO_CHECK(co_await metadata.propose_to(shard, command));
  co_return Result<>();
}

}  // namespace

net::Task<> count_manifests(metadata::Client& metadata, metadata::ShardId shard) {
  constexpr int kRoundsMax = 4;
  for (int round = 0; round < kRoundsMax; ++round) {
    KR_CO_TRY(const auto found, co_await ask(metadata, shard, state::GetUsage(), Read::kLinearizable));
    if (!found.upkeep) {
      KR_CO_CHECK(co_await metadata.propose_to(shard, state::CountManifests()));
    } else if (found.upkeep->uncounted_at == 0) {
      co_return Result<>();
    } else {
      KR_CO_CHECK(co_await count_pages(metadata, shard, found.upkeep->uncounted_at));
    }
  }
  co_return fail(Code::kUnavailable, "a node is still storing manifests without their sizes");
}

}  // namespace kraken::migrations
