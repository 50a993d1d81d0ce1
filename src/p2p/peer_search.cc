#include "src/p2p/peer_search.h"

#include "src/base/log.h"
#include "src/p2p/handshakes.h"

namespace kraken::p2p {
namespace {

constexpr Duration kQueryTimeout = std::chrono::seconds(4);

}  // namespace

struct PeerSearch::Search {
  Handshake query;
  std::size_t pending = 0;
  std::optional<MetaInfo> metainfo;
  PeerInfo holder;
  net::Event changed;
};

net::Task<void> PeerSearch::query(PeerInfo peer, std::shared_ptr<Search> search) {
  auto response =
      co_await net::with_deadline(kQueryTimeout, dialer_.exchange(peer, [&](const Wire&) { return search->query; }));
  if (response && response->handshake.metainfo && response->handshake.digest == search->query.digest) {
    contacts_.keep(now(), std::move(response->connection));
    if (!search->metainfo) {
      search->metainfo = std::move(response->handshake.metainfo);
      search->holder = std::move(peer);
    }
  }
  --search->pending;
  search->changed.notify();
  co_return Result<>{};
}

net::Task<SessionPtr> PeerSearch::find_among_contacts(std::string ns, Digest digest) {
  const auto search = std::make_shared<Search>();
  search->query = handshake_for(context_.options, digest);
  search->query.is_query = true;
  search->query.capability = announcer_->outage_capability(ns);
  for (const PeerInfo& agent : contacts_.agents()) {
    if (suspects_.of(digest).contains(agent.peer_id)) continue;
    ++search->pending;
    context_.scope.spawn("p2p.query", query(agent, search));
  }
  while (!search->metainfo && search->pending > 0)
    KR_CO_CHECK(co_await search->changed.wait(search->changed.version(), 2 * kQueryTimeout));
  if (!search->metainfo) co_return fail(Code::kNotFound, "no known peer offers {}", digest);
  log::info("p2p.without_nodes", "digest={} peer={}", digest, search->holder.ip);
  KR_CO_TRY(const SessionPtr session,
            co_await sessions_.session_for({{std::move(ns), digest, true, TorrentInfo{*search->metainfo}}}));
  if (session->trusts_only_nodes())
    co_return fail(Code::kNotFound, "{} does not fit in the cache, so it cannot be verified", digest);
  turn_to(session, {search->holder});
  co_return session;
}

void PeerSearch::turn_to(const SessionPtr& session, const std::vector<PeerInfo>& agents) {
  if (context_.options.origin || session->trusts_only_nodes()) return;
  if (session->announces.capability.empty())
    session->announces.capability = announcer_->outage_capability(session->ns());
  session->steer().suggest(now(), agents);
}

}  // namespace kraken::p2p
