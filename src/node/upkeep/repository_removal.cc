#include "src/node/upkeep/repository_removal.h"

#include <iterator>
#include <set>

#include "src/net/parallel.h"
#include "src/node/catalog/lookup.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/pages.h"
#include "src/node/upkeep/untagged.h"

namespace kraken::upkeep {
namespace {

using metadata::state::NamedManifest;
using metadata::state::UntaggedManifest;

constexpr std::uint32_t kRemovalPage = 500;
// Entries that share their syncs. Far fewer than the collection has under way: each causes six of its entries, and on
// busy nodes a removal that outruns it leaves a million tasks, and gives no room back meanwhile.
constexpr int kRemovalsAtOnce = 32;
constexpr Duration kWorkMax = std::chrono::seconds(30);
constexpr bool kReleases = false;  // a later pass deletes an index's platforms, and counts them

/// One look at all of it. `left` counts anew.
class Pass {
 public:
  Pass(catalog::Catalog& catalog, const PushLoad& push_load, Repository repository, const RequestInfo& request,
       Duration began, MonotonicTime until, Removal& removal, const RemovalProgress& progress)
      : catalog_(catalog),
        throttle_(push_load),
        repository_(std::move(repository)),
        request_(request),
        began_(began),
        removal_(removal),
        progress_(progress),
        until_(until) {
    removal_.left = 0;
  }

  net::Task<void> run() {
    KR_CO_CHECK(co_await remove_tagged());
    KR_CO_CHECK(co_await remove_untagged());
    co_return Result<>{};
  }

 private:
  net::Task<void> remove_tagged() {
    for (auto pages = tag_pages(metadata_, repository_, kRemovalPage); pages.has_next();) {
      KR_CO_TRY(const auto page, co_await pages.next());
      std::set<Digest> manifests;
      for (const auto& tag : page.tags) {
        if (tag.row.time > began_ && !tag.row.provenance.is_imported()) continue;
        // A signature goes in the pass after its image, or stays with it.
        if (const auto subject = metadata::subject_of(tag.tag.str())) {
          KR_CO_TRY(const auto image, co_await metadata_.manifests.get(repository_, *subject));
          if (image.row) continue;
        }
        manifests.insert(tag.row.digest);
      }
      std::vector<net::Task<void>> deletes;
      for (const Digest& manifest : manifests) deletes.push_back(remove(manifest));
      KR_CO_CHECK(co_await in_steps(std::move(deletes)));
      if (pages.has_next() && is_over()) break;
    }
    co_return Result<>{};
  }

  /// Until the time is over or one fails: without a quorum each of the others would wait for its own deadline.
  net::Task<void> in_steps(std::vector<net::Task<void>> deletes) {
    for (auto next = deletes.begin(); next != deletes.end() && !is_over();) {
      const Throttle::Step step = throttle_.begin_step(kRemovalsAtOnce);
      const auto end = std::ranges::next(next, step.size, deletes.end());
      std::vector some(std::make_move_iterator(std::exchange(next, end)), std::make_move_iterator(end));
      for (const auto& done : co_await net::parallel(std::move(some), kRemovalsAtOnce)) KR_CO_CHECK(done);
      if (progress_) KR_CO_CHECK(progress_(removal_));
      KR_CO_CHECK(co_await throttle_.end_step(step));
    }
    co_return Result<>{};
  }

  bool is_over() {
    removal_.more = system_clock().monotonic() >= until_;
    return removal_.more;
  }

  net::Task<void> remove(Digest manifest) {
    const auto tags = co_await catalog_.delete_manifest(repository_, manifest, request_, kReleases);
    if (tags) {
      ++removal_.manifests;
      removal_.tags += *tags;
      co_return Result<>{};
    }
    const Code code = tags.error().code;
    if (code == Code::kNotFound) co_return Result<>{};
    if (code != Code::kConflict && code != Code::kDenied) co_return std::unexpected(tags.error());
    ++removal_.left;
    co_return Result<>{};
  }

  net::Task<void> remove_untagged() {
    std::optional after = NamedManifest{repository_, Digest()};
    while (after && !is_over()) {
      KR_CO_TRY(const auto page, co_await next_untagged(metadata_, repository_, after));
      std::vector<net::Task<void>> deletes;
      for (const UntaggedManifest& one : page)
        if (one.time <= began_) deletes.push_back(remove_unneeded(one.manifest));
      KR_CO_CHECK(co_await in_steps(std::move(deletes)));
    }
    co_return Result<>{};
  }

  net::Task<void> remove_unneeded(Digest manifest) {
    KR_CO_TRY(const bool has_gone, co_await catalog_.delete_unneeded(repository_, manifest, kReleases));
    removal_.manifests += has_gone ? 1 : 0;
    co_return Result<>{};
  }

  catalog::Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
  Throttle throttle_;
  const Repository repository_;
  const RequestInfo& request_;
  const Duration began_;
  Removal& removal_;
  const RemovalProgress& progress_;
  const MonotonicTime until_;
};

}  // namespace

net::Task<RepositoryContent> content_of(catalog::Catalog& catalog, Repository repository) {
  metadata::Client& metadata = catalog.metadata();
  const auto imported = co_await catalog::import_repository(catalog, repository);
  RepositoryContent content;
  for (auto pages = tag_pages(metadata, repository, kRemovalPage); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    if (!page.repository_known && !imported) co_return fail(Code::kUnavailable, "{}", imported.error().detail);
    if (!page.repository_known) co_return fail(Code::kNotFound, "repository {} not found", repository);
    content.tags += page.tags.size();
  }
  std::optional after = NamedManifest{repository, Digest()};
  while (after) {
    KR_CO_TRY(const auto page, co_await next_untagged(metadata, repository, after));
    content.untagged += page.size();
  }
  co_return content;
}

net::Task<Removal> remove_repository(catalog::Catalog& catalog, PushLoad push_load, Repository repository,
                                     RequestInfo request, RemovalProgress progress) {
  metadata::Client& metadata = catalog.metadata();
  Removal removal;
  const auto imported = co_await catalog::import_repository(catalog, repository);
  removal.more = !imported && imported.error().code == Code::kPending;
  KR_CO_TRY(const Duration began, co_await metadata.tick(metadata.shards().of(repository)));
  // What an index lists, and what is attached to an image, is free once that has gone.
  const MonotonicTime until = progress ? MonotonicTime::max() : system_clock().monotonic() + kWorkMax;
  for (std::uint64_t before = UINT64_MAX; before != removal.manifests && !removal.more;) {
    before = removal.manifests;
    Pass pass(catalog, push_load, repository, request, began, until, removal, progress);
    KR_CO_CHECK(co_await pass.run());
  }
  if (!imported && !removal.more)
    co_return fail(Code::kUnavailable, "the backend may have more images; run this again later: {}",
                   imported.error().detail);
  co_return removal;
}

}  // namespace kraken::upkeep
