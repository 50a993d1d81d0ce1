#include "src/node/upkeep/untagged.h"

#include <map>
#include <set>

#include "src/core/manifest.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/image.h"

namespace kraken::upkeep {
namespace {

using metadata::Read;
using metadata::ShardId;

constexpr std::uint32_t kUntaggedPage = 500;

/// Whether they all had been looked at before.
net::Task<bool> index_all(metadata::Client& metadata, ShardId shard, Repository repository) {
  for (bool is_first = true;; is_first = false) {
    metadata::state::ListReferrers question{repository, Digest(), std::nullopt, 1};
    KR_CO_TRY(const auto answer, co_await metadata::ask(metadata, shard, std::move(question), Read::kLinearizable));
    if (answer.indexed) co_return is_first;
    KR_CO_CHECK(co_await metadata.manifests.index_referrers(repository));
  }
}

/// Those with neither a tag, an index nor a subject.
net::Task<std::vector<Digest>> next_roots(metadata::Client& metadata, Repository repository,
                                          std::optional<metadata::state::NamedManifest>& after) {
  KR_CO_TRY(const auto page, co_await next_untagged(metadata, std::move(repository), after));
  std::vector<Digest> roots;
  for (const auto& one : page)
    if (!one.is_attached) roots.push_back(one.manifest);
  co_return roots;
}

}  // namespace

net::Task<metadata::state::UntaggedAnswer> list_untagged(metadata::Client& metadata, ShardId shard,
                                                         std::optional<metadata::state::NamedManifest> after) {
  const metadata::state::ListUntagged question{.after = std::move(after), .limit = kUntaggedPage, .with_opaque = true};
  for (;;) {
    KR_CO_TRY(auto page, co_await metadata::ask(metadata, shard, question, Read::kLinearizable));
    std::set<Repository> repositories;
    for (const auto& one : page.manifests) repositories.insert(one.repository);
    bool were_indexed = true;
    for (const Repository& repository : repositories) {
      KR_CO_TRY(const bool was_indexed, co_await index_all(metadata, shard, repository));
      were_indexed = were_indexed && was_indexed;
    }
    if (were_indexed) co_return page;
  }
}

net::Task<std::vector<metadata::state::UntaggedManifest>> next_untagged(
    metadata::Client& metadata, Repository repository, std::optional<metadata::state::NamedManifest>& after) {
  KR_CO_TRY(auto page, co_await list_untagged(metadata, metadata.shards().of(repository), std::move(after)));
  after = std::move(page.last);
  if (after && after->repository != repository) after.reset();
  std::erase_if(page.manifests,
                [&](const metadata::state::UntaggedManifest& one) { return one.repository != repository; });
  co_return std::move(page.manifests);
}

net::Task<std::optional<Untagged>> find_untagged(metadata::Client& metadata, Repository repository, Read read,
                                                 MonotonicTime deadline) {
  const auto is_late = [&] { return system_clock().monotonic() > deadline; };
  std::vector<Digest> open, attached;
  for (std::optional after = metadata::state::NamedManifest{repository, Digest()}; after;) {
    if (is_late()) co_return std::nullopt;
    KR_CO_TRY(const auto page, co_await next_untagged(metadata, repository, after));
    for (const auto& one : page) (one.is_attached ? attached : open).push_back(one.manifest);
  }
  const std::size_t roots = open.size();
  if (roots > 0) open.append_range(attached);

  Untagged going;
  std::map<Digest, std::vector<Digest>> waiting;  // by the subject that keeps them so far
  std::map<Digest, std::uint64_t> uses;
  const auto is_going = [&](const Digest& one) { return going.manifests.contains(one); };
  for (std::size_t i = 0; i < open.size(); ++i) {
    if (is_late()) co_return std::nullopt;
    const Digest manifest = open[i];
    KR_CO_TRY(const auto found, co_await metadata.manifests.get(repository, manifest, read));
    if (!found.row || found.row->push.is_import() || is_going(manifest)) continue;
    if (const auto& subject = found.row->subject; i >= roots && subject && !is_going(*subject)) {
      waiting[*subject].push_back(manifest);
      continue;
    }
    if (i < roots) going.images.push_back(manifest);
    going.manifests.insert(manifest);
    if (const auto signatures = waiting.extract(manifest))
      open.insert(open.end(), signatures.mapped().begin(), signatures.mapped().end());
    ++uses[manifest];
    for (const Digest& part : found.row->references) {
      ++uses[part];
      if (!Manifest::is_index_type(found.row->media_type)) continue;
      KR_CO_TRY(const auto names, co_await metadata.manifests.get_names(repository, part));
      if (names.tags.empty() && std::ranges::all_of(names.indexes, is_going)) open.push_back(part);
    }
  }
  std::vector<Digest> digests;
  for (const auto& [digest, count] : uses) digests.push_back(digest);
  KR_CO_TRY(const auto shares, co_await metadata::shares_of(metadata, repository, digests));
  for (std::size_t i = 0; i < digests.size(); ++i)
    if (shares[i].uses <= uses[digests[i]]) going.released.emplace(digests[i], shares[i].bytes);
  co_return going;
}

net::Task<std::optional<std::uint64_t>> untagged_bytes(metadata::Client& metadata, Repository repository,
                                                       MonotonicTime deadline) {
  KR_CO_TRY(const auto going, co_await find_untagged(metadata, std::move(repository), Read::kLocal, deadline));
  if (!going) co_return std::nullopt;
  std::uint64_t sum = 0;
  for (const auto& [digest, bytes] : going->released) sum += bytes;
  co_return sum;
}

net::Task<> delete_untagged(catalog::Catalog& catalog, Repository repository,
                            std::function<Result<>(const Digest&)> deleted) {
  metadata::Client& metadata = catalog.metadata();
  constexpr int kPassesMax = 8;  // each frees what the last one's manifests listed, or had attached
  bool has_deleted = true;
  for (int pass = 0; pass < kPassesMax && std::exchange(has_deleted, false); ++pass) {
    for (std::optional after = metadata::state::NamedManifest{repository, Digest()}; after;) {
      KR_CO_TRY(const auto roots, co_await next_roots(metadata, repository, after));
      for (const Digest& manifest : roots) {
        KR_CO_TRY(const auto found, co_await metadata.manifests.get(repository, manifest));
        if (!found.row || found.row->push.is_import()) continue;
        KR_CO_TRY(const bool has_gone, co_await catalog.delete_unneeded(repository, manifest));
        if (has_gone) KR_CO_CHECK(deleted(manifest));
        has_deleted |= has_gone;
      }
    }
  }
  co_return Result<>();
}

}  // namespace kraken::upkeep
