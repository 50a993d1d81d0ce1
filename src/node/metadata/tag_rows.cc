#include "src/node/metadata/tag_rows.h"

#include <algorithm>

#include "src/net/each.h"
#include "src/node/metadata/client_ask.h"

namespace kraken::metadata {
namespace {

Result<TagFound> tag_found(std::string_view bytes) {
  KR_TRY(auto answer, answer_in<state::PushedTagAnswer>(bytes));
  TagFound found;
  if (!answer.pushed_as.empty()) {
    KR_TRY(found.pushed_as, DigestName::parse(answer.pushed_as));
  }
  if (answer.row && answer.row->tombstone)
    found.tombstone = true;
  else
    found.row = std::move(answer.row);
  return found;
}

net::Task<> list_into(state::RepositoriesAnswer& answer, Client& client, ShardId shard, state::ListRepositories query) {
  KR_CO_TRY(answer, co_await ask(client, shard, std::move(query), Read::kLinearizable));
  co_return Result<>();
}

}  // namespace

net::Task<TagFound> TagRows::get(Repository repository, TagName tag, Read read) {
  const ShardId shard = client_.shards().of(repository);
  std::string question = state::codec::encode_message(state::GetPushedTag{std::move(repository), std::move(tag)});
  KR_CO_TRY(auto answer, co_await client_.query(shard, std::move(question), read));
  co_return tag_found(answer);
}

net::Task<TagFound> TagRows::get_stale(Repository repository, TagName tag) {
  const ShardId shard = client_.shards().of(repository);
  std::string bytes = state::codec::encode_message(state::GetPushedTag{std::move(repository), std::move(tag)});
  KR_CO_TRY(auto stale, co_await client_.port_.query_stale(shard, std::move(bytes), client_.options().read_deadline));
  KR_CO_TRY(TagFound found, tag_found(stale.result));
  found.stale = stale.staleness();
  co_return found;
}

net::Task<TagsPage> TagRows::list(Repository repository, std::string after, std::uint32_t limit) {
  const ShardId shard = client_.shards().of(repository);
  state::ListTags question{std::move(repository), std::move(after), limit};
  KR_CO_TRY(auto answer, co_await ask(client_, shard, std::move(question), Read::kLinearizable));
  co_return TagsPage{answer.repository_known, std::move(answer.tags), answer.more};
}

// Names are spread evenly, so each shard is asked for a little more than its share, and again if that was too few.
net::Task<RepositoriesPage> TagRows::list_repositories(std::string after, std::uint32_t limit) {
  limit = std::min(limit, state::kPageMax);
  RepositoriesPage page;
  std::vector<std::pair<ShardId, std::string>> open;
  for (std::uint32_t i = 0; i < client_.shards().count(); ++i) open.emplace_back(client_.shards().at(i), after);
  for (std::uint32_t each = limit / client_.shards().count() + 2; !open.empty(); each *= 2) {
    const auto asked = std::exchange(open, {});
    std::vector<state::RepositoriesAnswer> answers(asked.size());
    const auto read = [&](std::size_t i) {
      return list_into(answers[i], client_, asked[i].first, {asked[i].second, each});
    };
    // This ends at the first error. Without a quorum, each shard would wait for a leader.
    KR_CO_CHECK(co_await net::for_each_index(asked.size(), 32, read));
    for (std::size_t i = 0; i < answers.size(); ++i) {
      state::RepositoriesAnswer& answer = answers[i];
      if (answer.more) open.emplace_back(asked[i].first, answer.repositories.back().str());
      std::ranges::move(answer.repositories, std::back_inserter(page.repositories));
    }
    std::ranges::sort(page.repositories);
    if (page.repositories.size() <= limit) continue;
    page.more = true;
    std::erase_if(open, [&](const auto& shard) { return shard.second >= page.repositories[limit].str(); });
  }
  if (page.more) page.repositories.resize(limit);
  co_return page;
}

net::Task<> TagRows::clear_tombstone(Repository repository, TagName tag, std::uint64_t revision) {
  state::ClearTombstone command{std::move(repository), std::move(tag), std::nullopt, revision};
  KR_CO_TRY(const auto outcome, co_await client_.propose(command));
  if (outcome.done() || outcome.refusal == state::Refusal::kNoTombstone) co_return Result<>();
  co_return std::unexpected(state::error_of(outcome, "tombstone"));
}

net::Task<std::vector<std::string>> TagRows::list_tombstones(Repository repository, std::string after,
                                                             std::string until) {
  std::vector<std::string> names;
  const ShardId shard = client_.shards().of(repository);
  state::ListTombstones question{std::move(repository), std::move(after), std::move(until)};
  KR_CO_TRY(const auto answer, co_await ask(client_, shard, std::move(question), Read::kLinearizable));
  for (const state::NamedTag& tag : answer.tags) names.push_back(tag.tag.str());
  co_return names;
}

net::Task<std::optional<Digest>> TagRows::get_elsewhere(Repository repository, TagName tag) {
  const ShardId shard = client_.shards().of(repository);
  state::GetElsewhere question{std::move(repository), std::move(tag)};
  KR_CO_TRY(const auto answer, co_await ask(client_, shard, std::move(question), Read::kLocal));
  co_return answer.row ? std::optional(answer.row->digest) : std::nullopt;
}

net::Task<ManifestFound> ManifestRows::get(Repository repository, Digest manifest, Read read) {
  const ShardId shard = client_.shards().of(repository);
  state::GetManifest question{std::move(repository), manifest};
  KR_CO_TRY(auto answer, co_await ask(client_, shard, std::move(question), read));
  ManifestFound found;
  if (answer.row && answer.row->tombstone)
    found.tombstone = std::move(answer.row);
  else
    found.row = std::move(answer.row);
  co_return found;
}

net::Task<state::ReferrersAnswer> ManifestRows::list_referrers(Repository repository, Digest subject,
                                                               std::optional<Digest> after) {
  const ShardId shard = client_.shards().of(repository);
  state::ListReferrers question{std::move(repository), subject, after};
  co_return co_await ask(client_, shard, std::move(question), Read::kLinearizable);
}

net::Task<> ManifestRows::index_referrers(Repository repository) {
  for (int i = 0; i < 4; ++i) {
    state::IndexReferrers command{repository};
    KR_CO_TRY(const auto outcome, co_await client_.propose(command));
    if (outcome.removed < state::kIndexedAtOnce) break;
  }
  co_return Result<>{};
}

net::Task<state::NamesAnswer> ManifestRows::get_names(Repository repository, Digest manifest) {
  const ShardId shard = client_.shards().of(repository);
  state::GetNames question{std::move(repository), manifest};
  co_return co_await ask(client_, shard, std::move(question), Read::kLinearizable);
}

}  // namespace kraken::metadata
