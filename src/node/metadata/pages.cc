#include "src/node/metadata/pages.h"

#include "src/node/metadata/client_ask.h"

namespace kraken::metadata {
namespace {

constexpr int kRestPerPage = 4;

/// Each `turn_page` moves a query behind the page that it has read, and returns false if that was the last one.
template <class Query, class Page>
  requires requires(const Page& some) { some.last; }
bool turn_page(Query& query, const Page& page) {
  query.after = page.last;
  return page.last.has_value();
}

bool turn_page(state::ListBlobs& query, const state::BlobsAnswer& page) {
  if (!page.more || page.blobs.empty()) return false;
  query.after = page.blobs.back().digest;
  return true;
}

template <class Query, class Page>
  requires requires(const Page& some) { some.tags; }
bool turn_page(Query& query, const Page& page) {
  if (!page.more || page.tags.empty()) return false;
  query.after = page.tags.back().tag.str();
  return true;
}

bool turn_page(state::ListElsewhere& query, const state::ElsewhereTagsAnswer& page) {
  if (page.tags.empty()) return false;
  query.after = page.tags.back();
  return true;
}

bool turn_page(state::ListGarbage& query, const state::GarbageAnswer& page) {
  if (page.sums.size() < state::kPageMax) return false;
  query.after = page.sums.back().repository;
  return true;
}

bool turn_page(state::ListHostPulls& query, const state::HostPullsAnswer& page) {
  if (page.pulls.size() < state::kPageMax) return false;
  query.after_repository = page.pulls.back().image.repository;
  query.after_host = page.pulls.back().host;
  return true;
}

bool turn_page(state::ListLeftovers& query, const state::LeftoversAnswer& page) {
  query.from = page.next;
  return !page.next.empty();
}

bool turn_page(state::ListPeers& query, const state::PeersAnswer& page) {
  if (!page.more || page.peers.empty()) return false;
  query.after_infohash = page.peers.back().infohash;
  query.after_peer = page.peers.back().peer_id;
  return true;
}

bool turn_page(state::ListReferrers& query, const state::ReferrersAnswer& page) {
  if (!page.more || page.referrers.empty()) return false;
  query.after = page.referrers.back().manifest;
  return true;
}

bool turn_page(state::ListRepositories& query, const state::RepositoriesAnswer& page) {
  if (!page.more || page.repositories.empty()) return false;
  query.after = page.repositories.back().str();
  return true;
}

bool turn_page(state::ListSettings& query, const state::SettingsAnswer& page) {
  if (!page.more || page.settings.empty()) return false;
  query.after = page.settings.back().name;
  return true;
}

bool turn_page(state::ListTasks& query, const state::TasksAnswer& page) {
  if (!page.more || page.tasks.empty()) return false;
  query.after = page.tasks.back().key;
  return true;
}

bool turn_page(state::ListUsages& query, const state::UsagesAnswer& page) {
  if (page.usages.size() < state::kPageMax) return false;
  query.after = page.usages.back().repository;
  return true;
}

}  // namespace

template <class Query>
net::Task<typename Query::Answer> Pages<Query>::next() {
  if (pace_ == Pace::kBackground && page_began_)
    KR_CO_CHECK(co_await net::sleep_for(kRestPerPage * (system_clock().monotonic() - *page_began_)));
  page_began_ = system_clock().monotonic();
  auto page = co_await ask(client_, shard_, query_, read_);
  if (page) has_next_ = turn_page(query_, *page);
  co_return page;
}

template class Pages<state::ListBlobs>;
template class Pages<state::ListDeletedReferrers>;
template class Pages<state::ListDeletedTags>;
template class Pages<state::ListElsewhere>;
template class Pages<state::ListGarbage>;
template class Pages<state::ListHostPulls>;
template class Pages<state::ListKeptUploads>;
template class Pages<state::ListLeftovers>;
template class Pages<state::ListManifests>;
template class Pages<state::ListPeers>;
template class Pages<state::ListPulled>;
template class Pages<state::ListReferrers>;
template class Pages<state::ListRepositories>;
template class Pages<state::ListSettings>;
template class Pages<state::ListTags>;
template class Pages<state::ListTasks>;
template class Pages<state::ListUnneeded>;
template class Pages<state::ListUntagged>;
template class Pages<state::ListUsages>;

}  // namespace kraken::metadata
