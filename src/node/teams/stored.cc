#include "src/node/teams/stored.h"

#include "src/core/repository_pattern.h"
#include "src/net/each.h"
#include "src/node/metadata/pages.h"

namespace kraken::teams {
namespace {

namespace state = metadata::state;

constexpr std::size_t kStoredReadsAtOnce = 16;

net::Task<> add_stored(metadata::Client& metadata, metadata::ShardId shard, std::string prefix, metadata::Read read,
                       std::vector<Usage>& all) {
  const auto add = [&all](const state::NamedUsage& usage) {
    const auto& [repository, row] = usage;
    all.push_back({.name = repository.str(),
                   .stored_bytes = row.bytes,
                   .manifests = row.manifests,
                   .cached_manifests = row.imported});
  };
  return for_each_row(metadata::Pages(metadata, shard, state::ListUsages{std::move(prefix)}, read), add);
}

net::Task<> add_garbage(metadata::Client& metadata, metadata::ShardId shard, state::ListGarbage query,
                        metadata::Read read, const RepositoryPattern& pattern, Garbage& garbage) {
  const auto add = [&pattern, &garbage](const state::NamedGarbage& one) {
    const auto& [repository, sum] = one;
    if (!pattern.matches(repository)) return;
    garbage.bytes[repository.str()] += sum.bytes;
    garbage.blobs += sum.blobs;
  };
  return for_each_row(metadata::Pages(metadata, shard, std::move(query), read), add);
}

/// Ends at the first shard that fails, because without a quorum each one would wait for a leader.
net::Task<> on_each_shard(const metadata::Shards& shards, std::function<net::Task<>(metadata::ShardId)> work) {
  const auto step = [&](std::size_t i) { return work(shards.at(static_cast<std::uint32_t>(i))); };
  co_return co_await net::for_each_index(shards.count(), kStoredReadsAtOnce, step);
}

}  // namespace

net::Task<std::vector<Usage>> stored_in(metadata::Client& metadata, std::string pattern, metadata::Read read) {
  KR_CO_TRY(const auto parsed, RepositoryPattern::parse(pattern));
  const std::string prefix = pattern.substr(0, pattern.find('*'));
  std::vector<Usage> all;
  KR_CO_CHECK(co_await on_each_shard(
      metadata.shards(), [&](metadata::ShardId shard) { return add_stored(metadata, shard, prefix, read, all); }));
  std::erase_if(all, [&](const Usage& one) { return !parsed.matches(std::string_view(one.name)); });
  co_return all;
}

net::Task<Garbage> garbage_in(metadata::Client& metadata, std::string pattern, metadata::Read read) {
  KR_CO_TRY(const auto parsed, RepositoryPattern::parse(pattern));
  Garbage garbage;
  KR_CO_CHECK(co_await on_each_shard(metadata.shards(), [&](metadata::ShardId shard) {
    return add_garbage(metadata, shard, {pattern.substr(0, pattern.find('*'))}, read, parsed, garbage);
  }));
  co_return garbage;
}

}  // namespace kraken::teams
