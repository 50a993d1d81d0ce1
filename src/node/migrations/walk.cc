#include "src/node/migrations/walk.h"

#include "src/base/log.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/state/mutants.h"
#include "src/node/migrations/complete_index.h"

namespace kraken::migrations {

using namespace metadata;

namespace {

using state::WalkRow;
using state::WalkStage;

/// Records how far the walk has come, and gives the blobs collection tasks. Returns how many had none.
net::Task<std::uint32_t> enlist(Client& client, ShardId shard, std::vector<Digest> digests, WalkRow walked) {
  const state::Enlist command{std::move(digests), client.options().hold, std::move(walked)};
  KR_CO_TRY(const auto outcome, co_await client.propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "scan for unreferenced blobs"));
  co_return outcome.removed;
}

net::Task<WalkRow> look_at_indexes(catalog::Catalog& catalog, ShardId shard, std::uint32_t limit, WalkRow at) {
  Client& client = catalog.metadata();
  state::ListIndexes question{.after = std::nullopt, .limit = limit};
  if (at.last) question.after = {.repository = at.repository, .manifest = *at.last};
  KR_CO_TRY(const auto page, co_await ask(client, shard, std::move(question), Read::kLinearizable));
  for (const auto& index : page.indexes) {
    KR_CO_TRY(const auto lacking, co_await complete_index(catalog, index));
    if (lacking.empty()) continue;
    log::warn("upgrade.image_incomplete", "index={}@{} names={} of={} what=\"some of its blobs are missing\"",
              index.repository, index.manifest, lacking.front().str(), lacking.size());
  }
  if (page.last)
    co_return WalkRow{.stage = WalkStage::kIndexes, .repository = page.last->repository, .last = page.last->manifest};
  if (at.last) co_return WalkRow{.stage = WalkStage::kIndexed};
  // Whatever comes to an empty shard comes with its tasks.
  const state::ListBlobs first{.after = std::nullopt, .limit = 1};
  KR_CO_TRY(const auto records, co_await ask(client, shard, first, Read::kLinearizable));
  co_return WalkRow{.stage = records.blobs.empty() ? WalkStage::kDone : WalkStage::kIndexed};
}

net::Task<WalkRow> look_at_blobs(Client& client, ShardId shard, std::uint32_t limit, WalkRow at) {
  const state::ListUnneeded question{.enlisted = false, .after = at.last, .limit = limit};
  KR_CO_TRY(const auto page, co_await ask(client, shard, question, Read::kLinearizable));
  std::vector<Digest> digests;
  for (const auto& blob : page.blobs) digests.push_back(blob.digest);
  const WalkRow next{.stage = page.last ? WalkStage::kBlobs : WalkStage::kDone, .last = page.last};
  KR_CO_TRY(const auto found, co_await enlist(client, shard, std::move(digests), next));
  if (found > 0)
    log::info("upgrade.garbage_found",
              "shard={} blobs={} what=\"garbage collection will delete these unreferenced blobs\"", shard.value(),
              found);
  co_return next;
}

}  // namespace

net::Task<WalkRow> walk_on(catalog::Catalog& catalog, ShardId shard, std::uint32_t page) {
  Client& client = catalog.metadata();
  KR_CO_TRY(const auto answer, co_await ask(client, shard, state::GetWalk{}, Read::kLinearizable));
  WalkRow at = answer.row.value_or(WalkRow{});
  if (at.stage == WalkStage::kBlobs) co_return co_await look_at_blobs(client, shard, page, std::move(at));
  if (at.stage != WalkStage::kIndexes) co_return at;
  KR_CO_TRY(at, co_await look_at_indexes(catalog, shard, page, std::move(at)));
  KR_CO_CHECK(co_await enlist(client, shard, {}, at));
  co_return at;
}

net::Task<bool> all_indexed(Client& client) {
  for (std::uint32_t i = 0; i < client.shards().count(); ++i) {
    // Any replica's word will do.
    KR_CO_TRY(const auto answer, co_await ask(client, client.shards().at(i), state::GetWalk{}, Read::kLocal));
    if (!answer.row || answer.row->stage == WalkStage::kIndexes)
      co_return state::mutant(state::Mutant::kWalkWaitsForNobody);
  }
  co_return true;
}

net::Task<> begin_blobs(Client& client, ShardId shard) {
  KR_CO_CHECK(co_await enlist(client, shard, {}, {.stage = WalkStage::kBlobs}));
  co_return Result<>{};
}

net::Task<bool> walk_shard(catalog::Catalog& catalog, ShardId shard, WalkPace pace) {
  Client& client = catalog.metadata();
  for (;;) {
    KR_CO_TRY(const auto at, co_await walk_on(catalog, shard, pace.page));
    if (at.stage == WalkStage::kDone) co_return true;
    if (at.stage == WalkStage::kIndexed) {
      KR_CO_TRY(const bool may_go_on, co_await all_indexed(client));
      if (!may_go_on) co_return false;
      KR_CO_CHECK(co_await begin_blobs(client, shard));
    }
    if (at.last) KR_CO_CHECK(co_await net::sleep_for(pace.rest));
  }
}

}  // namespace kraken::migrations
