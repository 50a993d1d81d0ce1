#include "src/node/upkeep/cache_expiry.h"

#include <nlohmann/json.hpp>

#include "src/base/human.h"
#include "src/base/log.h"
#include "src/node/blobs/upkeep/evictable.h"
#include "src/node/catalog/lookup.h"
#include "src/node/catalog/ownership.h"
#include "src/node/catalog/protected_tags.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/pages.h"
#include "src/node/metadata/settings.h"

namespace kraken::upkeep {
namespace {

namespace state = metadata::state;
using metadata::kDefaultCacheExpiry, metadata::Read;

std::vector<Digest> subjects_of(const state::ManifestUse& use) {
  std::vector<Digest> subjects;
  if (use.row.subject) subjects.push_back(*use.row.subject);
  for (const TagName& tag : use.tags)
    if (const auto subject = metadata::subject_of(tag.str())) subjects.push_back(*subject);
  std::erase(subjects, use.name.manifest);
  return subjects;
}

}  // namespace

net::Task<> CacheExpiry::set_default() const {
  KR_CO_CHECK(co_await metadata_.settings().put(kDefaultCacheExpiry.of(), kDefaultPeriod, 0));
  co_return Result<>();
}

net::Task<std::optional<Duration>> CacheExpiry::period() const {
  if (options_.is_disabled) co_return std::nullopt;
  if (options_.period > Duration::zero()) co_return options_.period;
  KR_CO_TRY(const auto setting, co_await metadata_.settings().get(kDefaultCacheExpiry.of(), Read::kLocal));
  if (!setting.exists()) co_return std::nullopt;
  KR_CO_TRY(const Duration stored, kDefaultCacheExpiry.value_of(setting));
  co_return stored;
}

net::Task<std::string> CacheExpiry::why_kept(Use use) const {
  const auto& [repository, manifest] = use.name;
  KR_CO_TRY(const auto pins, co_await list_pins(metadata_, repository.str()));
  std::vector<ImageName> names{{repository, std::nullopt, manifest}};
  for (const TagName& tag : use.tags) names.push_back({repository, tag});
  for (const ImageName& name : names) {
    if (pins.contains(name.str())) co_return name.str() + " is pinned";
    const auto protection = catalog_.protection(repository, name.tag);
    if (name.tag && (protection.from_delete || protection.from_overwrite)) co_return name.str() + " is protected";
  }
  for (const Digest& subject : subjects_of(use)) {
    KR_CO_TRY(const auto found, co_await metadata_.manifests.get(repository, subject));
    if (found.row) co_return fmt::format("{} is attached to {}", names.back().str(), subject.str());
  }
  co_return "";
}

net::Task<CacheExpiry::Layers> CacheExpiry::layers_of(Use use) const {
  KR_CO_TRY(const auto parts, co_await metadata::known_parts_of(metadata_, use.name.repository, use.name.manifest));
  bool has_lost = false;
  bool has_any = false;
  std::vector<Digest> held;
  for (const Digest& digest : parts.blobs) {
    KR_CO_TRY(const auto blob, co_await metadata_.blobs.get(digest, false, Read::kLocal));
    has_lost |= blob.row && !blob.readable();
    has_any |= blob.readable();
    if (blob.readable() && blob.row->size > blobs::kSmallBlobBytes) held.push_back(digest);
  }
  if (!has_lost) co_return has_any ? Layers::kUsable : Layers::kNone;
  const auto is_own = [&](const state::RefName& ref) {
    return std::ranges::contains(parts.manifests, ref.manifest, &metadata::ImageParts::Part::digest);
  };
  for (const Digest& digest : held) {
    KR_CO_TRY(const auto needs, co_await metadata_.blobs.get_needs(digest));
    if (std::ranges::all_of(needs.refs, is_own)) co_return Layers::kUsable;
  }
  co_return Layers::kEvicted;
}

net::Task<std::optional<CacheExpiry::Due>> CacheExpiry::due(Use use, std::optional<Duration> period) const {
  const bool is_over = period && use.idle >= *period + options_.pulls_lag;
  if (!is_over)
    period = options_.has_retention(use.name.repository) ? metadata_.remembers() : period.value_or(kDefaultPeriod);
  if (use.idle < *period + options_.pulls_lag) co_return std::nullopt;
  KR_CO_TRY(const Layers layers, co_await layers_of(use));
  if (!is_over && layers != Layers::kEvicted) co_return std::nullopt;
  KR_CO_TRY(const std::string reason, co_await why_kept(use));
  co_return reason.empty() ? std::optional(Due{*period + options_.pulls_lag, layers}) : std::nullopt;
}

net::Task<bool> CacheExpiry::forget(Use use, Due due) const {
  const auto& [repository, manifest] = use.name;
  // Without its layers, nobody can pull it from here anyway.
  if (due.layers == Layers::kUsable) {
    if (!options_.can_fetch) co_return false;
    const auto is_there = co_await options_.can_fetch(use);
    if (!is_there && is_there.error().code == Code::kCancelled) co_return is_there;
    if (!is_there.value_or(false)) {
      log::info("cache.kept", "image={}@{} why=\"{}\"", repository, manifest,
                is_there ? "its upstream no longer has it" : is_there.error().detail);
      co_return false;
    }
  }
  if (const std::string_view why = metadata_.pauses().deletion; !why.empty())
    co_return fail(Code::kConflict, "cache expiry is paused: {}", why);
  KR_CO_TRY(const auto outcome, co_await metadata_.propose(state::ForgetCached{repository, manifest, due.idle}));
  co_return outcome.done();
}

net::Task<> CacheExpiry::expire(jobs::Run& run, metadata::ShardId shard) const {
  if (options_.is_disabled) co_return Result<>();
  KR_CO_TRY(const auto limit, co_await period());
  KR_CO_CHECK(co_await metadata_.tick(shard));  // a quiet shard's time stands still
  metadata::Pages pages(metadata_, shard, state::ListManifests(), Read::kLinearizable, metadata::Pace::kBackground);
  while (pages.has_next()) {
    KR_CO_TRY(const auto page, co_await pages.next());
    KR_CO_CHECK(run.check());
    for (const Use& use : page.manifests) {
      const auto& [repository, manifest] = use.name;
      if (!run.record.dry_run) {
        const auto imported = co_await catalog::import_stored_parts(catalog_, repository, use.row);
        if (!imported && imported.error().code == Code::kCancelled) co_return imported;
        if (!imported) continue;  // forgetting the index would leave its layers behind
      }
      KR_CO_TRY(const auto when, co_await due(use, limit));
      if (!when) continue;
      if (!run.record.dry_run) {
        KR_CO_TRY(const bool has_gone, co_await forget(use, *when));
        if (!has_gone) continue;
      }
      ++run.record.counts["manifests"];
      KR_CO_CHECK(co_await run.emit({{"repository", repository.str()},
                                     {"manifest", manifest.str()},
                                     {"pushed_s", in_seconds(page.now - use.row.time)},
                                     {"pulled_s", in_seconds(use.idle)},
                                     {"cached", true}}));
    }
  }
  co_return Result<>();
}

net::Task<> CacheExpiry::clear_tombstones(ImageName name) const {
  const bool is_upstreams = !catalog_.check_writable(name.repository);
  const auto hides_upstream = [&](const state::Provenance& deleted) { return is_upstreams || deleted.is_cached(); };
  if (name.tag) {
    const state::GetTag query{name.repository, *name.tag};
    KR_CO_TRY(const auto tag,
              co_await ask(metadata_, metadata_.shards().of(name.repository), query, Read::kLinearizable));
    if (!tag.row || !tag.row->tombstone || !hides_upstream(tag.row->provenance)) co_return Result<>();
    KR_CO_CHECK(co_await clear_tombstones({name.repository, std::nullopt, tag.row->digest}));
    co_return co_await metadata_.tags.clear_tombstone(name.repository, *name.tag, tag.row->revision);
  }
  KR_CO_TRY(const auto found, co_await metadata_.manifests.get(name.repository, name.digest));
  if (found.tombstone && hides_upstream(found.tombstone->provenance))
    KR_CO_CHECK(co_await metadata_.propose(
        state::ClearTombstone{name.repository, std::nullopt, name.digest, found.tombstone->revision}));
  co_return Result<>();
}

net::Task<bool> CacheExpiry::drop_misplaced(QualifiedTag name) const {
  if (catalog_.check_writable(name.repository)) co_return false;
  KR_CO_TRY(const auto found, co_await metadata_.tags.get(name.repository, name.tag));
  if (!found.row || found.row->provenance.is_imported()) co_return false;
  KR_CO_CHECK(co_await catalog::may_delete(catalog_, name.repository, name.tag));
  const state::DeleteTag deletion{.repository = name.repository,
                                  .tag = name.tag,
                                  .expect = state::Expectation::at(found.row->revision),
                                  .change = metadata_.tag_change(TagAction::kDelete)};
  KR_CO_TRY(const auto outcome, co_await metadata_.propose(deletion));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "removal of " + name.str()));
  co_return true;
}

net::Task<std::uint64_t> CacheExpiry::drop(std::string name) const {
  const std::size_t separator = name.find_first_of(":@");
  KR_CO_TRY(const auto repository, Repository::parse(name.substr(0, separator)));
  std::optional<Digest> root;
  if (separator != std::string::npos) {
    KR_CO_TRY(const auto image, ImageName::parse(name));
    KR_CO_CHECK(co_await clear_tombstones(image));
    if (image.tag) {
      KR_CO_TRY(const bool was_misplaced, co_await drop_misplaced({repository, *image.tag}));
      if (was_misplaced) co_return 1;
    }
    KR_CO_TRY(root, co_await resolve_image(metadata_, image));
    if (!root) co_return 0;
  }
  // Each round frees the platforms and signatures of what the last one removed.
  std::set<Digest> gone, freed;
  std::string kept;
  for (std::size_t before = SIZE_MAX; std::exchange(before, gone.size()) != gone.size();) {
    kept.clear();
    KR_CO_TRY(const auto cached, co_await catalog::cached_images(metadata_, repository));
    for (const Use& use : cached) {
      const Digest& digest = use.name.manifest;
      const bool is_orphan =
          (freed.contains(digest) && use.tags.empty()) ||
          std::ranges::any_of(subjects_of(use), [&](const Digest& one) { return gone.contains(one); });
      if (gone.contains(digest) || (root && digest != root && !is_orphan)) continue;
      KR_CO_TRY(const std::string reason, co_await why_kept(use));
      if (!reason.empty()) {
        if (!is_orphan) kept = reason;
        continue;
      }
      KR_CO_CHECK(co_await catalog::import_stored_parts(catalog_, repository, use.row));
      KR_CO_TRY(const auto outcome, co_await metadata_.propose(state::ForgetCached{repository, digest, {}}));
      if (outcome.done()) gone.insert(digest);
      freed.insert(use.row.references.begin(), use.row.references.end());
    }
  }
  if (root && kept.empty() && !gone.contains(*root)) {
    KR_CO_TRY(const auto left, co_await metadata_.manifests.get(repository, *root));
    if (left.row)
      kept = name + (left.row->provenance.is_cached() ? " is part of an index" : " is not cached from an upstream");
  }
  if (!kept.empty())
    co_return fail(Code::kConflict, "{}, so it stays; {} other manifests were dropped", kept, gone.size());
  co_return gone.size();
}

}  // namespace kraken::upkeep
