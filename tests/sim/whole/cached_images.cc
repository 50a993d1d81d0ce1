#include "tests/sim/whole/cached_images.h"

#include <algorithm>

#include "src/node/catalog/catalog.h"
#include "src/node/migrations/count_usage.h"
#include "src/node/upkeep/cache_expiry.h"
#include "src/node/upkeep/garbage_run.h"
#include "src/node/upkeep/leftovers.h"
#include "src/node/upkeep/usage.h"
#include "tests/sim/violation.h"
#include "tests/sim/whole/blobs.h"

namespace kraken::sim::whole {

using namespace metadata;

namespace {

Repository cache_repository() { return *Repository::parse("cache"); }

net::Task<void> write_cached_tag(Client& client, uint64_t number) {
  const TagName name = *TagName::parse(fmt::format("t{}", (number >> 8) % 2));
  if (number % 4 == 0) {
    KR_CO_CHECK(co_await client.propose(state::DeleteTag{cache_repository(), name, {}, true}));
    co_return Result<>();
  }
  KR_CO_TRY(const Duration now, co_await client.tick(client.shards().of(cache_repository())));
  state::PutManifest put;
  put.repository = cache_repository();
  put.manifest = Digest::of(fmt::format("cached {}", number));
  put.push = client.new_push(now);
  put.tags = {name};
  if (number % 4 != 1) put.provenance.origin = Origin::kCached;
  KR_CO_CHECK(co_await client.propose(put));
  co_return Result<>();
}

/// Caches a layer and evicts it. Another client may begin to use it between the evictor's read and its command.
net::Task<void> cache_and_evict(Client& client, size_t node, uint64_t number) {
  const Digest digest = Digest::of(fmt::format("cached layer {}", (number >> 8) % 4));
  const std::string marker(state::kCacheMarker);
  KR_CO_TRY(const auto cached,
            co_await push_blob(client, node, digest, metainfo_of(digest, 100, 100), cache_repository()));
  KR_CO_CHECK(co_await client.propose(state::Backed{digest, marker}));
  KR_CO_TRY(const auto users, co_await client.blobs.get_users(digest));
  if (number % 3 == 0)
    KR_CO_CHECK(co_await client.propose(state::Mount{digest, *Repository::parse(fmt::format("user{}", number % 5))}));
  if (number % 7 == 0)
    KR_CO_CHECK(co_await client.propose(state::AddRef{digest, {cache_repository(), digest, client.new_mark()}}));
  KR_CO_CHECK(co_await client.propose(state::Evict{digest, store_of(node), cached.row.generation, users, {marker}}));
  co_return Result<>();
}

net::Task<void> collect_now(Client& client, state::Task task) {
  KR_CO_CHECK(co_await client.blobs.collect(std::move(task), Duration()));
  co_return Result<>();
}

/// The nodes' own jobs, on the shard of the cached images or on any.
net::Task<void> run_upkeep(Client& client, uint64_t number) {
  const ShardId shard = client.shards().at(static_cast<uint32_t>((number >> 8) % client.shards().count()));
  jobs::Run run({});
  if (number % 4 == 0) co_return co_await migrations::count_manifests(client, shard);
  if (number % 4 == 1) {
    const upkeep::Leftovers leftovers(client, nullptr, std::chrono::days(90));
    co_return co_await leftovers.remove(run, shard);
  }
  if (number % 4 == 2) {
    const auto collect = [&client](state::Task task) -> net::Task<void> {
      return collect_now(client, std::move(task));
    };
    const auto ignore = [](const std::vector<upkeep::DueGarbage>&) -> net::Task<void> { co_return Result<>(); };
    co_return co_await upkeep::free_now(client, shard, *RepositoryPattern::parse(cache_repository().str()), collect,
                                        ignore);
  }
  const auto can_fetch = [](const state::ManifestUse&) -> net::Task<bool> { co_return true; };
  catalog::Catalog catalog(client);
  const upkeep::CacheExpiry expiry({.period = std::chrono::milliseconds(100), .can_fetch = can_fetch}, catalog);
  co_return co_await expiry.expire(run, client.shards().of(cache_repository()));
}

}  // namespace

net::Task<void> change_cached(Client& client, size_t node, uint64_t number) {
  if ((number >> 24) % 3 == 0) return run_upkeep(client, number);
  return number % 2 == 0 ? write_cached_tag(client, number / 2) : cache_and_evict(client, node, number / 2);
}

void CachedImages::committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer,
                             bool first) {
  next_.committed(shard, index, envelope, answer, first);
  if (!first || shard == kSystemShard || envelope.kind != group::Envelope::Kind::kCommand ||
      answer.verdict != group::Verdict::kApplied)
    return;
  const auto command = state::decode_command(envelope.command);
  const auto outcome = state::decode_outcome(answer.result);
  if (command && outcome && outcome->done()) check(*command, *outcome);
}

void CachedImages::check(const state::Command& command, const state::Outcome& outcome) {
  if (const auto* put = std::get_if<state::PutManifest>(&command); put && put->repository == cache_repository()) {
    if (!put->provenance.is_imported()) {
      changed_by_clients_.insert(put->tags.front());
      pushed_.insert(put->manifest);
    } else if (changed_by_clients_.contains(put->tags.front())) {
      violated("27 imports", "an import replaced tag " + put->tags.front().str());
    }
  } else if (const auto* gone = std::get_if<state::DeleteTag>(&command);
             gone && gone->repository == cache_repository()) {
    changed_by_clients_.insert(gone->tag);
  } else if (const auto* forgotten = std::get_if<state::ForgetCached>(&command)) {
    if (pushed_.contains(forgotten->manifest)) violated("38 expiry", forgotten->manifest.str() + " was pushed");
  } else if (const auto* mount = std::get_if<state::Mount>(&command)) {
    mounts_[mount->digest].insert(mount->repository);
  } else if (const auto* collect = std::get_if<state::Collect>(&command); collect && !outcome.blob) {
    mounts_.erase(collect->digest);
  } else if (const auto* added = std::get_if<state::AddRef>(&command)) {
    pushed_refs_[added->digest].insert(added->ref);
  } else if (const auto* removed = std::get_if<state::Unref>(&command)) {
    pushed_refs_[removed->digest].erase(removed->ref);
  } else if (const auto* evict = std::get_if<state::Evict>(&command)) {
    if (!pushed_refs_[evict->digest].empty())
      violated("28 evictions", evict->digest.str() + " is referenced by a push");
    if (!std::ranges::includes(evict->users, mounts_[evict->digest], {}, &state::BlobUser::repository))
      violated("28 evictions", evict->digest.str() + " has a user that the evictor did not check");
  }
}

}  // namespace kraken::sim::whole
