// What each torrent does, for those who watch.

#include "src/net/deadline.h"
#include "src/p2p/scheduler_impl.h"
#include "src/p2p/swarm/piece_map.h"

namespace kraken::p2p {
namespace {

std::string what_it_waits_for(const Session& session) {
  if (session.swarm().is_verified()) return {};
  if (session.torrent()->is_source()) return "its source";
  if (!session.is_download()) return "a client request";
  if (session.swarm().has_all() && !session.is_window()) return "SHA-256 verification";
  if (session.swarm().needed().count() == 0) return session.info().growth ? "its source" : "a client request";
  if (session.swarm().useful() > 0) return {};
  if (!session.announces.error.empty()) return "a tracker: " + session.announces.error;
  return session.links().empty() ? "a reachable peer" : "a peer that has the missing pieces";
}

TorrentStatus status_of(const Session& session) {
  const MetaInfo& metainfo = session.metainfo();
  const Bitfield& have = session.swarm().have();
  TorrentStatus status{.digest = metainfo.digest,
                       .ns = session.ns(),
                       .bytes = metainfo.length,
                       .bytes_here = have.count() * metainfo.piece_length,
                       .bytes_from_origins = session.traffic.bytes_from_origins,
                       .bytes_from_peers = session.traffic.bytes_from_peers,
                       .bytes_given = session.traffic.bytes_given,
                       .is_complete = session.swarm().is_verified(),
                       .is_pulled = !session.swarm().is_verified() && !session.readers.demands.empty(),
                       .is_window = session.is_window(),
                       .map = swarm::piece_map(have),
                       .waits_for = what_it_waits_for(session),
                       .neighbours = {}};
  if (have.count() > 0 && have.test(have.size() - 1))
    status.bytes_here -= metainfo.piece_length - metainfo.piece_bytes(have.size() - 1);
  for (const auto& [id, link] : session.links())
    status.neighbours.push_back(
        {link->terms.peer, session.swarm().share_of(id), link->receiving.bytes, link->sending.bytes});
  return status;
}

net::Task<std::vector<TorrentStatus>> torrents_here(const Scheduler::Impl* impl, std::optional<Digest> only) {
  std::vector<TorrentStatus> all;
  for (const SessionPtr& session : impl->sessions.all())
    if (!only || session->metainfo().digest == *only) all.push_back(status_of(*session));
  co_return all;
}

}  // namespace

net::Task<std::vector<TorrentStatus>> Scheduler::torrents(std::optional<Digest> only) {
  return net::on(impl_->context.loop.executor(), torrents_here(impl_.get(), only));
}

}  // namespace kraken::p2p
