#include "src/node/metadata/tag_history.h"

#include <algorithm>

#include "src/node/metadata/client_ask.h"

namespace kraken::metadata {

bool TagHistory::has(const Digest& digest) const {
  return std::ranges::any_of(events, [&](const TagEvent& event) { return event.digest == digest; });
}

std::uint64_t TagHistory::version() const {
  std::uint64_t version = 0;
  for (std::size_t i = events.size(); i > 0; --i) version = std::max(version + 1, events[i - 1].change.time_ms);
  return version;
}

net::Task<TagHistory> recorded_history(Client& client, QualifiedTag name) {
  const state::GetTagHistory query{name.repository, name.tag};
  KR_CO_TRY(const auto found, co_await ask(client, client.shards().of(name.repository), query, Read::kLinearizable));
  TagHistory history;
  if (found.row && !found.row->tombstone) {
    const state::TagMove move = found.row->last_move();
    history.current = found.row;
    history.events.push_back({move.revision, found.row->digest, move.change});
  }
  for (const state::TagHistoryRow& row : found.history) {
    if (row.deletion) history.events.push_back({row.end_revision, std::nullopt, *row.deletion});
    history.events.push_back({row.revision, row.digest, row.change});
  }
  co_return history;
}

net::Task<> expire_tag_history(Client& client, ShardId shard, Duration keep) {
  state::ExpireHistory command{.from = {}, .keep = keep};
  do {
    KR_CO_TRY(auto outcome, co_await client.propose_to(shard, command));
    if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "expiry of tag history"));
    command.from = std::move(outcome.detail);
  } while (!command.from.empty());
  co_return Result<>();
}

}  // namespace kraken::metadata
