#include "src/tasks/untagged.h"

#include <set>

#include "src/metadata/client_ask.h"

namespace kraken::tasks {
namespace {

using metadata::Read;
using metadata::ShardId;

constexpr std::uint32_t kPage = 500;

/// Whether they all had been looked at before.
net::Task<bool> index_all(metadata::Client& metadata, ShardId shard, Repository repository) {
  for (bool is_first = true;; is_first = false) {
    metadata::state::ListReferrers question{repository, Digest(), std::nullopt, 1};
    KR_CO_TRY(const auto answer, co_await metadata::ask(metadata, shard, std::move(question), Read::kLinearizable));
    if (answer.indexed) co_return is_first;
    KR_CO_CHECK(co_await metadata.index_referrers(repository));
  }
}

}  // namespace

net::Task<metadata::state::UntaggedAnswer> list_untagged(metadata::Client& metadata, ShardId shard,
                                                         std::optional<metadata::state::NamedManifest> after) {
  const metadata::state::ListUntagged question{.after = std::move(after), .limit = kPage, .with_opaque = true};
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

}  // namespace kraken::tasks
