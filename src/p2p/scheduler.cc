#include "src/p2p/scheduler.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/p2p/scheduler_impl.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr Duration kGivingFor = 2s;  // a peer that takes piece after piece asks again sooner
constexpr Duration kWindowLingerMax = 30s;

}  // namespace

Metrics::Metrics()
    : from_origins(metrics::counter("kr_p2p_received_bytes_total", "Piece bytes received and verified, by source", {{"from", "origin"}})),
      from_peers(metrics::counter("kr_p2p_received_bytes_total", "Piece bytes received and verified, by source", {{"from", "peer"}})),
      fallback(metrics::counter("kraken_p2p_fallback_bytes_total", "Piece bytes fetched from nodes over HTTP because a peer-to-peer download stalled")),
      ranges(metrics::counter("kraken_p2p_range_bytes_total", "Bytes of clients' ranges fetched from nodes over HTTP instead of as whole pieces")),
      across_zones(metrics::counter("kraken_p2p_cross_zone_bytes_total", "Piece bytes received from agents and nodes that name another zone")),
      given(metrics::counter("kr_p2p_given_bytes_total", "Piece bytes sent to peers")),
      pieces_given(metrics::counter("kr_p2p_given_pieces_total", "Pieces sent to peers")),
      bad_pieces(metrics::counter("kr_p2p_bad_pieces_total", "Received pieces that failed their checksum; their senders are banned")),
      discarded(metrics::counter("kr_p2p_discarded_pieces_total", "Received pieces discarded as duplicates")),
      dials_failed(metrics::counter("kr_p2p_dials_failed_total", "Failed outgoing peer connections")),
      dialled(metrics::counter("kraken_p2p_handshakes_total", "Outgoing peer handshakes, by connection", {{"connection", "new"}})),
      reused(metrics::counter("kraken_p2p_handshakes_total", "Outgoing peer handshakes, by connection", {{"connection", "reused"}})),
      refused(metrics::counter("kr_p2p_refused_total", "Peer handshakes rejected for lack of connection capacity")),
      denied(metrics::counter("kraken_p2p_denied_total", "Peer handshakes rejected for a missing or invalid capability or certificate")),
      downloads_done(metrics::counter("kr_p2p_downloads_total", "Finished peer-to-peer downloads, by result", {{"result", "done"}})),
      downloads_failed(metrics::counter("kr_p2p_downloads_total", "Finished peer-to-peer downloads, by result", {{"result", "failed"}})),
      links(metrics::gauge("kr_p2p_connections", "Peer connections that carry a blob")),
      torrents(metrics::gauge("kr_p2p_torrents", "Torrents in memory")) {
  for (std::size_t i = 0; i < kBreachCount; ++i)
    breaches[i] = &metrics::counter("kr_p2p_protocol_violations_total", "Peer connections closed because of a protocol violation",
                                    {{"reason", std::string(name_of(static_cast<Breach>(i)))}});
}

Scheduler::Impl::Impl(net::Loop& on, net::FilePool& files, SchedulerOptions with, PieceStore& in, Announcer* through)
    : loop(on),
      pool(files),
      options(std::move(with)),
      store(in),
      announcer(through),
      buffers(options.buffers_max),
      giver(options.giver),
      egress(options.egress_bytes_per_second),
      ingress(options.ingress_bytes_per_second),
      scope(on.executor()) {}

bool Scheduler::Impl::is_idle(const Session& session) const {
  if (!session.readers.empty()) return false;
  const MonotonicTime time = now();
  if (session.is_window()) return time - std::max(session.read_at, session.given_at) > kGivingFor || time - session.read_at > kWindowLingerMax;
  if (session.torrent->is_source()) return session.swarm.is_verified() && session.links.empty();  // the stored blob replaces it
  if (time - session.used_at <= options.seeder_tti) return false;
  if (session.downloading && !session.swarm.is_verified()) return session.is_lazy() && !options.fills_in_background;
  return session.links.empty();
}

void Scheduler::Impl::tick_session(const SessionPtr& session) {
  const MonotonicTime time = now();
  if (session->needs_plan) plan(session);
  if (session->swarm.needed().count() == 0) session->progress_at = time;
  if (session->swarm.next_tick() <= time) {
    session->swarm.tick(time);
    settle(session);
  }
  if (session->downloading && !session->swarm.is_verified() && time - session->progress_at > options.leecher_tti) {
    fail_session(session, Error{Code::kUnavailable, fmt::format("no piece of {} received from any peer for {} s", session->metainfo().digest.str(),
                                                                std::chrono::duration_cast<std::chrono::seconds>(options.leecher_tti).count())});
    return;
  }
  std::vector<LinkPtr> silent;
  for (const auto& [id, link] : session->links)
    if (session->swarm.is_verified() && !link->upload && time - link->active_at > options.seeder_tti) silent.push_back(link);
  for (const LinkPtr& link : silent) close(link);
  if (!is_idle(*session)) return;
  session->downloading = false;  // so it does not count as a failure
  fail_session(session, Error{Code::kCancelled, "the torrent is idle"});
}

net::Task<void> Scheduler::Impl::tick_loop() {
  MonotonicTime trimmed = now();
  MonotonicTime checked = now();
  while (!stopped) {
    const auto seen = busy.version();
    MonotonicTime next = now() + 1s;
    // Stepping a session may forget it or make others: a copy of the list is stepped.
    std::vector<SessionPtr> all;
    for (const auto& [digest, session] : sessions) all.push_back(session);
    for (const SessionPtr& session : all) {
      tick_session(session);
      next = std::min(next, session->swarm.next_tick());
    }
    all.clear();  // else a torrent that is removed meanwhile keeps its file open, and this loop has to free its pages
    choose_filling();
    give();
    if (now() - checked > 500ms) {
      close_unauthorized();
      close_unreachable();
      checked = now();
    }
    if (now() - trimmed > 5s) {
      contacts.close_idle(now() - Contacts::kIdleMax);
      buffers.trim();
      trimmed = now();
    }
    const bool nothing = sessions.empty() && now() - trimmed < 4s;
    const Duration pause = nothing ? Duration(5s) : std::max<Duration>(next - now(), 1ms);
    auto waited = co_await busy.wait(seen, pause);
    if (!waited && waited.error().code == Code::kCancelled) co_return Result<>{};
  }
  co_return Result<>{};
}

// --- the public side

Scheduler::Scheduler(net::Loop& loop, net::FilePool& pool, SchedulerOptions options, PieceStore& store, Announcer* announcer)
    : impl_(std::make_unique<Impl>(loop, pool, std::move(options), store, announcer)) {}

Scheduler::~Scheduler() { stop(); }

Result<void> Scheduler::start() {
  const SchedulerOptions& options = impl_->options;
  KR_TRY(impl_->acceptor, options.listen != nullptr ? net::listen(*options.listen, options.port) : net::listen(options.host, options.port));
  impl_->bound_port = impl_->acceptor.port();
  impl_->options.port = impl_->acceptor.port();
  impl_->started = true;
  impl_->scope.spawn("p2p.accept", impl_->accept_loop());
  impl_->scope.spawn("p2p.give", impl_->give_loop());
  impl_->scope.spawn("p2p.tick", impl_->tick_loop());
  return {};
}

std::uint16_t Scheduler::port() const { return impl_->bound_port; }

namespace {

void close_all(Scheduler::Impl* impl) {
  std::vector<LinkPtr> all;
  for (const auto& [id, link] : impl->links) all.push_back(link);
  for (const LinkPtr& link : all) impl->close(link);
  impl->contacts.close_idle(MonotonicTime::max());
  for (const auto& wire : std::exchange(impl->awaiting, {})) wire->close();
}

net::Task<void> shut(Scheduler::Impl* impl) {
  impl->stopped = true;
  impl->acceptor.close();
  impl->busy.notify();
  std::vector<SessionPtr> all;
  for (const auto& [digest, session] : impl->sessions) all.push_back(session);
  for (const SessionPtr& session : all) impl->fail_session(session, Error{Code::kCancelled, "stopping"});
  close_all(impl);
  co_return Result<>{};
}

}  // namespace

void Scheduler::stop() {
  if (!impl_->started || impl_->stopped) return;
  (void)net::block_on(impl_->loop.executor(), shut(impl_.get()));
  impl_->scope.stop_and_wait(0ms);
}

namespace {

net::Task<std::shared_ptr<Download>> download_here(Scheduler::Impl* impl, Scheduler::Impl::Request request) {
  if (impl->announcer == nullptr) co_return fail(Code::kUnsupported, "this host only seeds blobs and cannot download them");
  KR_CO_TRY(auto session, co_await impl->session_for(std::move(request)));
  if (session->torrent->is_source()) co_return fail(Code::kConflict, "this host is the blob's source");
  co_return impl->add_reader(std::move(session));
}

net::Task<std::shared_ptr<Download>> join_here(Scheduler::Impl* impl, std::string ns, Digest digest) {
  const auto found = impl->sessions.find(digest);
  if (found == impl->sessions.end() || !found->second->downloading || found->second->ns != ns || found->second->metainfo().digest != digest ||
      found->second->swarm.is_verified() || found->second->torrent->checks()->damaged())
    co_return fail(Code::kNotFound, "{} is not being downloaded", digest.str());
  co_return impl->add_reader(found->second);
}

net::Task<void> throttle_here(Scheduler::Impl* impl, std::uint64_t bytes) { co_return co_await impl->pause(impl->delay(impl->ingress, bytes)); }

net::Task<void> remove_here(Scheduler::Impl* impl, Digest digest) {
  impl->suspects.erase(digest);
  const auto found = impl->sessions.find(digest);
  if (found != impl->sessions.end()) {
    const SessionPtr session = found->second;
    impl->fail_session(session, Error{Code::kCancelled, fmt::format("{} was deleted", digest.str())});
  }
  co_return Result<>{};
}

net::Task<std::set<Digest>> in_use_here(Scheduler::Impl* impl) {
  std::set<Digest> used;
  for (const auto& [digest, session] : impl->sessions) {
    const bool gives = std::ranges::any_of(session->links, [](const auto& entry) { return entry.second->upload.has_value(); });
    const bool is_pulled = session->downloading && !session->swarm.is_verified() && !session->is_lazy();
    if (!session->readers.empty() || is_pulled || gives || impl->now() - session->given_at < kGivingFor) used.insert({digest, session->first_name});
  }
  for (const auto& [digest, under_way] : impl->opening) used.insert(digest);
  co_return used;
}

net::Task<void> nothing() { co_return Result<>{}; }

net::Task<std::vector<BlacklistEntry>> blacklist_here(Scheduler::Impl* impl) {
  std::vector<BlacklistEntry> all;
  for (const auto& [digest, session] : impl->sessions)
    for (const auto& entry : session->swarm.blacklist(impl->now()))
      all.push_back({entry.peer, session->infohash, entry.remaining});
  co_return all;
}

net::Task<SchedulerStats> stats_here(Scheduler::Impl* impl) {
  SchedulerStats stats = impl->totals;
  stats.torrents = impl->sessions.size();
  stats.connections = impl->links.size();
  co_return stats;
}

net::Task<void> move_here(Scheduler::Impl* impl, std::string host, PeerId peer_id) {
  impl->options.host = std::move(host);
  for (const auto& [digest, session] : impl->sessions) {  // theirs name the address
    session->capability.clear();
    session->renew_at = {};
  }
  if (peer_id == impl->options.peer_id) co_return Result<>{};
  impl->options.peer_id = peer_id;
  for (const auto& [digest, session] : impl->sessions) session->swarm.set_self(peer_id);
  close_all(impl);
  co_return Result<>{};
}

net::Task<void> reconfigure_here(Scheduler::Impl* impl, SchedulerOptions options) {
  options.host = impl->options.host;
  options.listen = impl->options.listen;
  options.port = impl->options.port;
  options.peer_id = impl->options.peer_id;
  options.origin = impl->options.origin;
  options.zone = impl->options.zone;
  options.buffers_max = impl->options.buffers_max;
  options.loops = impl->options.loops;
  options.dialled_agent = impl->options.dialled_agent;
  options.admission = impl->options.admission;
  options.encryption = impl->options.encryption;
  options.fills_in_background = impl->options.fills_in_background;
  options.sign_capability = impl->options.sign_capability;
  impl->options = options;
  impl->egress = TokenBucket(options.egress_bytes_per_second);
  impl->ingress = TokenBucket(options.ingress_bytes_per_second);
  for (const auto& [digest, session] : impl->sessions) {
    session->swarm.options() = options.swarm;
    impl->set_limits(*session);
  }
  close_all(impl);
  co_return Result<>{};
}

net::Task<SchedulerOptions> options_here(Scheduler::Impl* impl) { co_return impl->options; }

}  // namespace

net::Task<std::shared_ptr<Download>> Scheduler::download(std::string ns, TorrentInfo info, Medium medium) {
  const Digest name = info.swarm();
  return net::on(impl_->loop.executor(), download_here(impl_.get(), {std::move(ns), name, true, std::move(info), medium}));
}

net::Task<std::shared_ptr<Download>> Scheduler::join(std::string ns, Digest digest) {
  return net::on(impl_->loop.executor(), join_here(impl_.get(), std::move(ns), digest));
}

net::Task<std::shared_ptr<Download>> Scheduler::resume(std::string ns, Digest digest) {
  return net::on(impl_->loop.executor(), download_here(impl_.get(), {std::move(ns), digest, true}));
}

net::Task<std::shared_ptr<Download>> Scheduler::download_from_contacts(std::string ns, Digest digest) {
  return net::on(impl_->loop.executor(), impl_->download_from_contacts(std::move(ns), digest));
}

net::Task<void> Scheduler::throttle(std::uint64_t bytes) { return net::on(impl_->loop.executor(), throttle_here(impl_.get(), bytes)); }

net::Task<void> Scheduler::remove(Digest digest) { return net::on(impl_->loop.executor(), remove_here(impl_.get(), digest)); }

net::Task<std::set<Digest>> Scheduler::in_use() { return net::on(impl_->loop.executor(), in_use_here(impl_.get())); }

net::Task<void> Scheduler::probe(Duration timeout) {
  return net::with_deadline(timeout, net::on(impl_->loop.executor(), nothing()), "scheduler probe");
}

net::Task<std::vector<BlacklistEntry>> Scheduler::blacklist() {
  return net::on(impl_->loop.executor(), blacklist_here(impl_.get()));
}

net::Task<SchedulerStats> Scheduler::stats() { return net::on(impl_->loop.executor(), stats_here(impl_.get())); }

net::Task<void> Scheduler::move(std::string host, PeerId peer_id) {
  return net::on(impl_->loop.executor(), move_here(impl_.get(), std::move(host), peer_id));
}

net::Task<void> Scheduler::reconfigure(SchedulerOptions options) {
  return net::on(impl_->loop.executor(), reconfigure_here(impl_.get(), std::move(options)));
}

net::Task<SchedulerOptions> Scheduler::options() { return net::on(impl_->loop.executor(), options_here(impl_.get())); }

}  // namespace kraken::p2p
