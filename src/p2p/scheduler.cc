#include "src/p2p/scheduler.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/p2p/scheduler_impl.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

Scheduler::Impl::Impl(net::Loop& on, net::FilePool& files, SchedulerOptions with, PieceStore& in, Announcer* through)
    : Context{on, files, std::move(with), in, through, {&sessions, &planner, &tracking, &listener, &dialer, &search, &links, &uploader, &verifier, &receiver, &fetcher}} {}

Scheduler::Scheduler(net::Loop& loop, net::FilePool& pool, SchedulerOptions options, PieceStore& store, Announcer* announcer)
    : impl_(std::make_unique<Impl>(loop, pool, std::move(options), store, announcer)) {}

Scheduler::~Scheduler() { stop(); }

Result<void> Scheduler::start() {
  KR_TRY(impl_->options.port, impl_->listener.listen());
  impl_->bound_port = impl_->options.port;
  impl_->started = true;
  impl_->scope.spawn("p2p.accept", impl_->listener.accept_loop());
  impl_->scope.spawn("p2p.give", impl_->uploader.give_loop());
  impl_->scope.spawn("p2p.tick", impl_->sessions.tick_loop());
  return {};
}

std::uint16_t Scheduler::port() const { return impl_->bound_port; }

namespace {

net::Task<void> shut(Scheduler::Impl* impl) {
  impl->stopped = true;
  impl->listener.stop_listening();
  for (const auto& [digest, session] : std::map(impl->sessions.all())) impl->sessions.fail_session(session, Error{Code::kCancelled, "stopping"});
  impl->links.close_all();
  co_return Result<>{};
}

}  // namespace

void Scheduler::stop() {
  if (!impl_->started || impl_->stopped) return;
  (void)net::block_on(impl_->loop.executor(), shut(impl_.get()));
  impl_->scope.stop_and_wait(0ms);
}

namespace {

net::Task<std::shared_ptr<Download>> download_here(Scheduler::Impl* impl, Sessions::Request request) {
  if (impl->announcer == nullptr) co_return fail(Code::kUnsupported, "this host only seeds blobs and cannot download them");
  KR_CO_TRY(auto session, co_await impl->sessions.session_for(std::move(request)));
  if (session->torrent->is_source()) co_return fail(Code::kConflict, "this host is the blob's source");
  co_return add_reader(*impl, std::move(session));
}

net::Task<std::shared_ptr<Download>> join_here(Scheduler::Impl* impl, std::string ns, Digest digest) {
  const SessionPtr session = impl->sessions.find(digest);
  if (!session || !session->downloading || session->ns != ns || session->metainfo().digest != digest ||
      session->swarm.is_verified() || session->torrent->checks()->damaged())
    co_return fail(Code::kNotFound, "{} is not being downloaded", digest.str());
  co_return add_reader(*impl, session);
}

net::Task<void> remove_here(Scheduler::Impl* impl, Digest digest) {
  impl->verifier.forget_suspects(digest);
  if (const SessionPtr session = impl->sessions.find(digest)) impl->sessions.fail_session(session, Error{Code::kCancelled, fmt::format("{} was deleted", digest.str())});
  co_return Result<>{};
}

net::Task<void> nothing() { co_return Result<>{}; }

net::Task<std::vector<BlacklistEntry>> blacklist_here(Scheduler::Impl* impl) {
  std::vector<BlacklistEntry> all;
  for (const auto& [digest, session] : impl->sessions.all())
    for (const auto& entry : session->swarm.blacklist(system_clock().monotonic()))
      all.push_back({entry.peer, session->infohash, entry.remaining});
  co_return all;
}

net::Task<SchedulerStats> stats_here(Scheduler::Impl* impl) {
  SchedulerStats stats = impl->totals;
  stats.torrents = impl->sessions.all().size();
  stats.connections = impl->links.all().size();
  co_return stats;
}

net::Task<void> move_here(Scheduler::Impl* impl, std::string host, PeerId peer_id) {
  impl->options.host = std::move(host);
  for (const auto& [digest, session] : impl->sessions.all()) {  // theirs name the address
    session->capability.clear();
    session->renew_at = {};
  }
  if (peer_id == impl->options.peer_id) co_return Result<>{};
  impl->options.peer_id = peer_id;
  for (const auto& [digest, session] : impl->sessions.all()) session->swarm.set_self(peer_id);
  impl->links.close_all();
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
  impl->uploader.reset_limit();
  impl->receiver.reset_limit();
  for (const auto& [digest, session] : impl->sessions.all()) {
    session->swarm.options() = options.swarm;
    impl->sessions.set_limits(*session);
  }
  impl->links.close_all();
  co_return Result<>{};
}

net::Task<SchedulerOptions> options_here(Scheduler::Impl* impl) { co_return impl->options; }

}  // namespace

net::Task<std::shared_ptr<Download>> Scheduler::download(std::string ns, TorrentInfo info, Medium medium, std::optional<LayerPlace> place) {
  const Digest name = info.swarm();
  return net::on(impl_->loop.executor(), download_here(impl_.get(), {std::move(ns), name, true, std::move(info), medium, nullptr, place}));
}

net::Task<std::shared_ptr<Download>> Scheduler::download_into(std::string ns, TorrentInfo info, std::shared_ptr<Torrent> file) {
  const Digest name = info.swarm();
  return net::on(impl_->loop.executor(), download_here(impl_.get(), {std::move(ns), name, true, std::move(info), Medium::kAny, std::move(file)}));
}

net::Task<std::shared_ptr<Download>> Scheduler::join(std::string ns, Digest digest) {
  return net::on(impl_->loop.executor(), join_here(impl_.get(), std::move(ns), digest));
}

net::Task<std::shared_ptr<Download>> Scheduler::resume(std::string ns, Digest digest) {
  return net::on(impl_->loop.executor(), download_here(impl_.get(), {std::move(ns), digest, true}));
}

net::Task<std::shared_ptr<Download>> Scheduler::download_from_contacts(std::string ns, Digest digest) {
  return net::on(impl_->loop.executor(), impl_->search.download_from_contacts(std::move(ns), digest));
}

net::Task<std::string> Scheduler::fetch_blob(std::string ns, Digest digest, std::uint64_t bytes_min, std::uint64_t bytes_max) {
  return net::on(impl_->loop.executor(), impl_->fetcher.fetch_blob(std::move(ns), digest, bytes_min, bytes_max));
}

net::Task<void> Scheduler::throttle(std::uint64_t bytes) { return net::on(impl_->loop.executor(), impl_->receiver.throttle(nullptr, bytes)); }

net::Task<void> Scheduler::remove(Digest digest) { return net::on(impl_->loop.executor(), remove_here(impl_.get(), digest)); }

net::Task<std::set<Digest>> Scheduler::in_use() { return net::on(impl_->loop.executor(), impl_->sessions.in_use()); }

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
