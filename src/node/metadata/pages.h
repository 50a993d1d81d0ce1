#pragma once
// Reads everything that a listing query finds in a shard. Only pages.cc knows where a query continues and when it ends.
//
//   KR_CO_CHECK(co_await for_each_row(Pages(client, shard, ListUsages(), Read::kLocal), add_usage));
//
// Code that waits between rows, or that works on a page at once, takes the pages itself:
//
//   for (Pages pages(client, shard, ListBlobs(), Read::kLocal); pages.has_next();) {
//     KR_CO_TRY(const auto page, co_await pages.next());
//
// Each page is a separate read, so the rows are no snapshot. Threads: one coroutine. The client outlives the Pages.

#include <optional>
#include <utility>

#include "src/node/metadata/client.h"

namespace kraken::metadata {

enum class Pace : std::uint8_t {
  kFull,
  /// Rests four times as long as the last page took to read and process, whatever the machine and its load.
  kBackground,
};

/// `Query` is one of those that pages.cc lists.
template <class Query>
class Pages {
 public:
  Pages(Client& client, ShardId shard, Query first, Read read, Pace pace = Pace::kFull)
      : client_(client), shard_(shard), query_(std::move(first)), read_(read), pace_(pace) {}

  bool has_next() const { return has_next_; }
  /// After an error, the next call reads the same page.
  net::Task<typename Query::Answer> next();
  /// The query that reads the next page.
  const Query& query() const { return query_; }

 private:
  Client& client_;
  ShardId shard_;
  Query query_;
  Read read_;
  Pace pace_;
  bool has_next_ = true;
  std::optional<MonotonicTime> page_began_;
};

/// The repository's tags behind `after`, in byte order, from linearizable reads of `limit` tags.
inline Pages<state::ListTags> tag_pages(Client& client, const Repository& repository,
                                        std::uint32_t limit = state::kPageMax, std::string after = "") {
  return {client, client.shards().of(repository), {repository, std::move(after), limit}, Read::kLinearizable};
}

inline auto& rows_of(state::DeletedTagsAnswer& page) { return page.tags; }
inline auto& rows_of(state::GarbageAnswer& page) { return page.sums; }
inline auto& rows_of(state::KeptUploadsAnswer& page) { return page.uploads; }
inline auto& rows_of(state::PulledAnswer& page) { return page.tags; }
inline auto& rows_of(state::ReferrersAnswer& page) { return page.referrers; }
inline auto& rows_of(state::SettingsAnswer& page) { return page.settings; }
inline auto& rows_of(state::UsagesAnswer& page) { return page.usages; }

/// Passes each row to `visit`, which may move from it.
template <class Query, class Visit>
net::Task<> for_each_row(Pages<Query> pages, Visit visit) {
  while (pages.has_next()) {
    KR_CO_TRY(auto page, co_await pages.next());
    for (auto& row : rows_of(page)) visit(row);
  }
  co_return Result<>();
}

}  // namespace kraken::metadata
