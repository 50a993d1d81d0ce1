#include "tests/sim/whole/old_images.h"

#include <fmt/format.h>

#include "src/core/manifest.h"
#include "src/node/catalog/catalog.h"
#include "src/node/migrations/walk.h"
#include "tests/sim/whole/blobs.h"

namespace kraken::sim::whole {

using namespace metadata;
using namespace migrations;

namespace {

constexpr uint64_t kIndexes = 2;

struct OldIndex {
  Repository repository;
  Digest index, image, config, loose;
};

OldIndex old_index(uint64_t number) {
  const uint64_t i = number % kIndexes;
  const auto digest = [i](std::string_view what) { return Digest::of(fmt::format("old {} {}", what, i)); };
  return {.repository = *Repository::parse(fmt::format("old{}", i)),
          .index = digest("index"),
          .image = digest("image"),
          .config = digest("config"),
          .loose = digest("loose")};
}

std::string descriptor(const Digest& digest, std::string_view type) {
  return fmt::format(R"({{"mediaType":"{}","size":100,"digest":"{}"}})", type, digest.str());
}

/// Stores here have no bytes, so whoever reads a manifest is given what stands in it.
net::Task<std::string> read_old(Repository, Digest digest) {
  for (uint64_t i = 0; i < kIndexes; i++) {
    const OldIndex old = old_index(i);
    if (digest == old.index)
      co_return fmt::format(R"({{"schemaVersion":2,"manifests":[{}]}})",
                            descriptor(old.image, media_type::kOciManifest));
    if (digest == old.image)
      co_return fmt::format(R"({{"schemaVersion":2,"config":{},"layers":[]}})",
                            descriptor(old.config, "application/vnd.oci.image.config.v1+json"));
  }
  co_return fail(Code::kNotFound, "no manifest {}", digest.str());
}

template <class Command>
net::Task<state::Outcome> accepted(Client& client, Command command) {
  KR_CO_TRY(auto outcome, co_await client.propose(command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, Command::kWire.name));
  co_return outcome;
}

/// Arrive, unlike ArriveIn, gives the blob no collection task.
net::Task<void> push_unwatched(Client& client, size_t node, Digest digest) {
  const PushId push = client.new_mark();
  KR_CO_TRY(const auto arrived, co_await accepted(client, state::Arrive{digest, push, client.options().hold}));
  KR_CO_CHECK(co_await commit_blob(client, node, push, arrived.blob->generation, metainfo_of(digest, 100, 100)));
  co_return Result<>();
}

/// The index references its image as a blob, so nothing references the image's configuration.
net::Task<void> put_bare_index(Client& client, OldIndex old) {
  KR_CO_TRY(const Duration now, co_await client.tick(client.shards().of(old.repository)));
  state::PutManifest put;
  put.repository = old.repository;
  put.manifest = old.index;
  put.push = client.new_push(now);
  put.media_type = media_type::kOciIndex;
  put.size = 100;
  put.references = {old.image};
  for (const Digest& digest : {old.image, old.index})
    KR_CO_CHECK(co_await accepted(client, state::AddRef{digest, {old.repository, old.index, put.push}}));
  KR_CO_CHECK(co_await accepted(client, std::move(put)));
  co_return Result<>();
}

}  // namespace

std::vector<Digest> below_old_index(const Digest& manifest) {
  for (uint64_t i = 0; i < kIndexes; i++) {
    const OldIndex old = old_index(i);
    if (old.index == manifest) return {old.config};
  }
  return {};
}

bool is_old(const Digest& digest) {
  for (uint64_t i = 0; i < kIndexes; i++) {
    const OldIndex old = old_index(i);
    if (digest == old.index || digest == old.image || digest == old.config || digest == old.loose) return true;
  }
  return false;
}

net::Task<void> push_old(Client& client, size_t node) {
  for (uint64_t i = 0; i < kIndexes; i++) {
    const OldIndex old = old_index(i);
    KR_CO_TRY(const auto found, co_await client.manifests.get(old.repository, old.index));
    if (found.row) continue;
    for (const Digest& digest : {old.config, old.image, old.index, old.loose})
      KR_CO_CHECK(co_await push_unwatched(client, node, digest));
    KR_CO_CHECK(co_await put_bare_index(client, old));
  }
  co_return Result<>();
}

net::Task<void> walk_old(Client& client, uint64_t number) {
  for (uint64_t i = 0; i < kIndexes; i++) {
    const OldIndex old = old_index(i);
    KR_CO_TRY(const auto found, co_await client.manifests.get(old.repository, old.index));
    if (!found.row) co_return Result<>();
  }
  const ShardId shard = client.shards().at(static_cast<uint32_t>(number % client.shards().count()));
  catalog::Catalog catalog(client, {read_old});
  for (;;) {
    KR_CO_TRY(const auto at, co_await walk_on(catalog, shard, 4));
    if (at.stage == state::WalkStage::kDone) co_return Result<>();
    if (at.stage != state::WalkStage::kIndexed) continue;
    KR_CO_TRY(const bool ready, co_await all_indexed(client));
    if (!ready) co_return Result<>();
    KR_CO_CHECK(co_await begin_blobs(client, shard));
  }
}

}  // namespace kraken::sim::whole
