#include "src/node/upkeep/free_plan.h"

#include "src/net/parallel.h"
#include "src/node/metadata/deleted_tags.h"
#include "src/node/metadata/pages.h"
#include "src/node/upkeep/untagged.h"

namespace kraken::upkeep {

net::Task<std::vector<Digest>> FreePlan::add_untagged(Repository repository) {
  KR_CO_TRY(auto found, co_await find_untagged(metadata_, repository, metadata::Read::kLinearizable));
  Untagged going = std::move(found).value_or(Untagged());  // it has no deadline
  for (const Digest& manifest : going.manifests) manifests_.emplace(repository, manifest);
  for (const auto& [digest, bytes] : going.released) {
    released_.emplace(repository, digest);
    released_by_shard_[metadata_.shards().of(digest)].insert(digest);
  }
  co_return std::move(going.images);
}

net::Task<std::optional<std::uint64_t>> FreePlan::freed_bytes(Digest digest) {
  KR_CO_TRY(const auto users, co_await metadata_.blobs.get_users(digest));
  const auto still_needs = [&](const auto& user) {
    return user.has_pushed && !released_.contains({user.repository, digest});
  };
  if (!is_only_in(pattern_, users) || std::ranges::any_of(users, still_needs)) co_return std::nullopt;
  // Those of cached images count too. Only the first are listed, so they do not replace the test above.
  KR_CO_TRY(const auto needs, co_await metadata_.blobs.get_needs(digest));
  const auto stays = [&](const auto& ref) { return !manifests_.contains({ref.repository, ref.manifest}); };
  // A kept blob goes with its last reference.
  const bool is_kept =
      needs.collection && needs.collection->is_kept && needs.refs.empty() && !uploads_.contains(digest);
  if (!needs.row || needs.row->state == metadata::BlobState::kArriving || is_kept ||
      std::ranges::any_of(needs.refs, stays))
    co_return std::nullopt;
  for (const auto& user : users) losers_.insert(user.repository);
  co_return needs.row->size;
}

net::Task<> FreePlan::pass_on(std::vector<Digest> candidates, DuePage freed) {
  constexpr std::size_t kReadsAtOnce = 16;
  std::vector<net::Task<std::optional<std::uint64_t>>> reads;
  reads.reserve(candidates.size());
  for (const Digest& digest : candidates) reads.push_back(freed_bytes(digest));
  const auto sizes = co_await net::parallel(std::move(reads), kReadsAtOnce);
  std::vector<DueGarbage> page;
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    KR_CO_TRY(const auto bytes, sizes[i]);
    if (!bytes) continue;
    page.push_back({.task = {}, .bytes = *bytes, .goes = true});
    page.back().task.row.digest = candidates[i];
  }
  co_return co_await freed(std::move(page));
}

net::Task<> FreePlan::each_upload(metadata::ShardId shard, DuePage freed) {
  KR_CO_TRY(const auto uploads, co_await kept_uploads(metadata_, shard, pattern_));
  std::vector<Digest> digests;
  for (const auto& upload : uploads) digests.push_back(upload.digest);
  uploads_.insert(digests.begin(), digests.end());
  co_return co_await pass_on(std::move(digests), std::move(freed));
}

net::Task<> FreePlan::each_blob(metadata::ShardId shard, DuePage freed) {
  const std::set<Digest> rest = std::exchange(released_by_shard_[shard], {});
  for (metadata::Pages pages(metadata_, shard, metadata::state::ListUnneeded(), metadata::Read::kLinearizable);
       pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    std::vector<Digest> garbage;
    for (const auto& blob : page.blobs)
      if (!rest.contains(blob.digest)) garbage.push_back(blob.digest);
    KR_CO_CHECK(co_await pass_on(std::move(garbage), freed));
  }
  for (auto next = rest.begin(); next != rest.end();) {
    const auto end = std::ranges::next(next, metadata::state::kPageMax, rest.end());
    std::vector<Digest> released(std::exchange(next, end), end);
    KR_CO_CHECK(co_await pass_on(std::move(released), freed));
  }
  co_return Result<>();
}

net::Task<std::vector<metadata::state::NamedManifest>> FreePlan::deleted_images() {
  std::vector<metadata::state::NamedManifest> images;
  const std::set<Repository> repositories = losers_;
  for (const Repository& repository : repositories) {
    KR_CO_TRY(const auto tags, co_await metadata::deleted_tags(metadata_, repository));
    std::set<Digest> seen;
    for (const metadata::state::DeletedTag& tag : tags) {
      const Digest& manifest = tag.row.digest;
      if (manifests_.contains({repository, manifest}) || !seen.insert(manifest).second) continue;
      KR_CO_TRY(const auto bytes, co_await freed_bytes(manifest));
      if (bytes) images.push_back({repository, manifest});
    }
  }
  co_return images;
}

}  // namespace kraken::upkeep
