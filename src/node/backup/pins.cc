#include "src/node/backup/pins.h"

#include <algorithm>

#include "src/core/manifest.h"
#include "src/node/backup/content.h"
#include "src/node/catalog/lookup.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/image.h"
#include "src/node/upkeep/cache_pins.h"

namespace kraken::backup {
namespace {

/// Fails if the cluster still lacks a platform or a blob of the image.
net::Task<> complete_image(Job& job, std::string pin) {
  metadata::Client& client = job.metadata;
  KR_CO_TRY(const auto name, upkeep::ImageName::parse(pin));
  KR_CO_TRY(const auto root, co_await upkeep::resolve_image(client, name));
  if (!root) co_return co_await job.note(fmt::format("{} is pinned, but the cluster has no such image", pin));
  const metadata::state::GetReferrersCached query{name.repository, *root};
  KR_CO_TRY(const auto known, co_await ask(client, client.shards().of(name.repository), query, metadata::Read::kLocal));
  if (!known.is_cached) {
    KR_CO_CHECK(co_await catalog::parts_of(job.cluster.catalog, name.repository, *root));
    // Some upstreams never list signatures, and that must not make every backup partial.
    const auto imported = co_await upkeep::import_pinned(job.cluster.catalog, name.repository, *root);
    if (!imported && imported.error().code == Code::kCancelled) co_return imported;
    if (!imported)
      KR_CO_CHECK(co_await job.note(
          fmt::format("{} is saved with only the signatures that the cluster has: {}", pin, imported.error().detail)));
  }
  co_return co_await upkeep::fetch_pinned(job.cluster.catalog, name.repository, *root);
}

net::Task<> complete_or_list(Job& job, std::string pin, std::vector<std::string>& incomplete) {
  const auto done = co_await complete_image(job, pin);
  if (done || done.error().code == Code::kCancelled) co_return done;
  incomplete.push_back(pin);
  co_return co_await job.note(fmt::format("the pinned image {} is incomplete: {}", pin, done.error().detail));
}

net::Task<Part> without_unpinned(Job& job, Part part, std::set<std::string> pins) {
  PinnedImages pinned(std::move(pins));
  for (std::size_t before = SIZE_MAX; std::exchange(before, pinned.size()) != pinned.size();) {
    KR_CO_CHECK(co_await job.visit({part}, [&](const Records& records) {
      pinned.add(records);
      return Result<>();
    }));
  }
  PartWriter out(job.spool_directory());
  KR_CO_CHECK(co_await job.visit({part}, [&](Records& records) -> Result<> {
    pinned.filter(records);
    for (const ManifestRecord& manifest : records.manifests) KR_CHECK(out.add(manifest));
    for (const TagRecord& tag : records.tags) KR_CHECK(out.add(tag));
    return {};
  }));
  co_return co_await job.finish(out);
}

}  // namespace

void PinnedImages::add(const Records& records) {
  for (const ManifestRecord& one : records.manifests) {
    if (one.deleted) continue;
    const bool is_pinned = pins_.contains(upkeep::ImageName{one.repository, std::nullopt, one.digest}.str());
    if (!is_pinned && !has(one.repository, one.digest) && !has(one.repository, one.subject)) continue;
    manifests_.emplace(one.repository, one.digest);
    if (!Manifest::is_index_type(one.media_type)) continue;
    for (const Digest& platform : one.references) manifests_.emplace(one.repository, platform);
  }
  for (const TagRecord& one : records.tags) {
    if (one.deleted || !one.digest) continue;
    if (pins_.contains(one.name()) || has(one.repository, metadata::subject_of(one.tag.str())))
      manifests_.emplace(one.repository, *one.digest);
  }
}

void PinnedImages::filter(Records& records) const {
  const auto is_unpinned = [this](const auto& one) {
    return one.cached && !one.deleted && !has(one.repository, one.digest);
  };
  std::erase_if(records.manifests, is_unpinned);
  std::erase_if(records.tags, is_unpinned);
}

net::Task<std::vector<std::string>> complete_pins(Job& job) {
  std::vector<std::string> incomplete;
  if (!job.cluster.catalog.has_backends()) co_return incomplete;
  job.progress = {.phase = "completing pinned images"};
  KR_CO_TRY(const auto pins, co_await upkeep::list_pins(job.metadata));
  std::vector<std::string> names(pins.begin(), pins.end());
  KR_CO_CHECK(co_await for_each_item(names, kBlobsAtOnce,
                                     [&](const std::string& pin) { return complete_or_list(job, pin, incomplete); }));
  std::ranges::sort(incomplete);
  co_return incomplete;
}

net::Task<Parts> export_with_pins(Job& job, Parts parts) {
  const metadata::Shards& shards = job.metadata.shards();
  KR_CO_TRY(const auto pins, co_await upkeep::list_pins(job.metadata));
  std::set<metadata::ShardId> with_pins;
  for (const std::string& pin : pins) {
    KR_CO_TRY(const auto name, upkeep::ImageName::parse(pin));
    with_pins.insert(shards.of(name.repository));
  }
  job.progress = {.phase = "reading shards"};
  parts.resize(shards.count());
  for (std::uint32_t i = 0; i < shards.count(); ++i) {
    if (parts[i] || !with_pins.contains(shards.at(i))) continue;
    KR_CO_CHECK(co_await export_anywhere(job, shards.at(i), Rows::kRepositoriesWithCached, parts[i]));
    KR_CO_TRY(parts[i], co_await without_unpinned(job, parts[i], pins));
  }
  co_return co_await export_shards(job, Rows::kRepositories, std::move(parts));
}

}  // namespace kraken::backup
