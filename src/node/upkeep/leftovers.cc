#include "src/node/upkeep/leftovers.h"

#include "src/node/metadata/pages.h"
#include "src/node/metadata/state/tables.h"

namespace kraken::upkeep {

namespace state = metadata::state;

net::Task<> Leftovers::remove(jobs::Run& run, metadata::ShardId shard) const {
  KR_CO_CHECK(co_await metadata_.tick(shard));  // a quiet shard's time stands still
  using enum Kind;
  for (const Kind kind : {kMetainfo, kMark, kMember, kAlias, kReferrersIndexed, kTagVersion, kReleased})
    KR_CO_CHECK(co_await remove_kind(run, shard, kind, metadata_.remembers()));
  if (deletes_kept_ < state::kDeletedVersionKeep) KR_CO_CHECK(co_await advance_expiry_tasks(shard));
  for (const Kind kind : {kTagTombstone, kManifestTombstone})  // last, because a backend may be down
    KR_CO_CHECK(co_await remove_kind(run, shard, kind, std::max(deletes_kept_, metadata_.remembers())));
  co_return Result<>();
}

net::Task<> Leftovers::remove_kind(jobs::Run& run, metadata::ShardId shard, Kind kind, Duration keep) const {
  metadata::Pages pages(metadata_, shard, state::ListLeftovers{kind, keep}, metadata::Read::kLocal,
                        metadata::Pace::kBackground);
  while (pages.has_next()) {
    KR_CO_TRY(const auto page, co_await pages.next());
    KR_CO_CHECK(run.check());
    std::map<bool, std::vector<std::string>> keys;
    for (const state::RawRow& row : page.rows) {
      KR_CO_TRY(const bool is_needed, co_await is_needed_elsewhere(kind, row));
      if (!is_needed) keys[must_hide_first(kind, row.key)].push_back(row.key);
    }
    for (const auto& [hides_first, some] : keys) {
      KR_CO_TRY(const auto outcome,
                co_await metadata_.propose_to(shard, state::RemoveLeftovers{kind, keep, some, hides_first}));
      run.record.counts["rows"] += outcome.removed;
    }
  }
  co_return Result<>();
}

net::Task<bool> Leftovers::is_needed_elsewhere(Kind kind, state::RawRow row) const {
  if (kind == Kind::kAlias) {
    KR_CO_TRY(const auto alias, state::kAliases.decode(row.value));
    KR_CO_TRY(const auto needs, co_await metadata_.blobs.get_needs(alias.content));
    co_return needs.row || !needs.refs.empty();
  }
  if (backends_ == nullptr || (kind != Kind::kTagTombstone && kind != Kind::kManifestTombstone)) co_return false;
  co_return co_await hides_backend_object(kind, std::move(row.key));
}

/// An upstream's objects do not count: a cache does not hide them for ever.
net::Task<bool> Leftovers::hides_backend_object(Kind kind, std::string key) const {
  const auto tag = kind == Kind::kTagTombstone ? state::kTags.parse(key) : std::nullopt;
  const auto manifest = state::kManifests.parse(key);
  if (!tag && !manifest) co_return true;
  const Repository& repository = tag ? std::get<Repository>(*tag) : std::get<Repository>(*manifest);
  const auto* const place =
      tag ? backends_->for_tag(repository, std::get<TagName>(*tag)) : backends_->for_blobs(repository.str());
  if (place == nullptr || !place->is_written) co_return false;
  if (!place->deletes) co_return true;
  if (tag) co_return co_await place->has(place->layout.tag(repository, std::get<TagName>(*tag)));
  const auto& digest = std::get<Digest>(*manifest);
  KR_CO_TRY(const bool is_marked, co_await place->has(place->layout.deletion_marker(repository, digest)));
  const std::string object =
      is_marked ? place->layout.manifest_link(repository, digest) : place->layout.blob("", digest);
  co_return co_await place->has(object);
}

/// With a backend, a push gets the blob from there, and a pull must not be told that it is missing.
bool Leftovers::must_hide_first(Kind kind, std::string_view key) const {
  const auto member = kind == Kind::kMember ? state::kMembers.parse(key) : std::nullopt;
  return member && metadata_.members_only() &&
         (backends_ == nullptr || backends_->for_blobs(std::get<Repository>(*member).str()) == nullptr);
}

net::Task<> Leftovers::advance_expiry_tasks(metadata::ShardId shard) const {
  const state::ListTasks all{.runnable = false, .kind = state::TaskKind::kForgetVersion, .after = {}};
  for (metadata::Pages pages(metadata_, shard, all, metadata::Read::kLocal); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const auto& [key, task] : page.tasks) {
      if (page.now - task.created < std::max(deletes_kept_, metadata_.remembers())) co_return Result<>();
      if (key.due > page.now) KR_CO_CHECK(co_await metadata_.tasks.postpone(shard, key, task.revision, {}, ""));
    }
  }
  co_return Result<>();
}

}  // namespace kraken::upkeep
