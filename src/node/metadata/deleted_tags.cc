#include "src/node/metadata/deleted_tags.h"

#include "src/node/metadata/pages.h"

namespace kraken::metadata {

using state::DeletedTag;

net::Task<std::vector<DeletedTag>> tag_deletions(Client& client, Repository repository) {
  std::vector<DeletedTag> found;
  const ShardId shard = client.shards().of(repository);
  const Pages pages(client, shard, state::ListDeletedTags{std::move(repository), {}, {}}, Read::kLinearizable);
  KR_CO_CHECK(co_await for_each_row(pages, [&](DeletedTag& tag) { found.push_back(std::move(tag)); }));
  co_return found;
}

net::Task<std::vector<DeletedTag>> deleted_tags(Client& client, Repository repository) {
  KR_CO_TRY(auto found, co_await tag_deletions(client, repository));
  std::vector<DeletedTag> gone;
  for (DeletedTag& one : found) {
    KR_CO_TRY(const auto now, co_await client.tags.get(repository, one.tag));
    if (!now.row) gone.push_back(std::move(one));
  }
  co_return gone;
}

}  // namespace kraken::metadata
