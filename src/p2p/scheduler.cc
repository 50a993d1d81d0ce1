#include "src/p2p/scheduler.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/p2p/reader.h"
#include "src/p2p/scheduler_impl.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

Scheduler::Scheduler(net::Loop& loop, net::FilePool& pool, SchedulerOptions options, PieceStore& store, Announcer* announcer)
    : impl_(std::make_unique<Impl>(loop, pool, std::move(options), store, announcer)) {}

Scheduler::~Scheduler() { stop(); }

Result<void> Scheduler::start() {
  Context& context = impl_->context;
  KR_TRY(context.options.port, impl_->listener.listen());
  impl_->bound_port = context.options.port;
  impl_->started = true;
  context.scope.spawn("p2p.accept", impl_->listener.accept_loop());
  context.scope.spawn("p2p.give", impl_->uploader.give_loop());
  context.scope.spawn("p2p.tick", impl_->driver.tick_loop());
  return {};
}

std::uint16_t Scheduler::port() const { return impl_->bound_port; }

namespace {

/// Idle ones too.
void close_connections(Scheduler::Impl* impl) {
  impl->links.close_all();
  impl->contacts.close_all();
  impl->listener.close_awaiting();
}

net::Task<void> shut(Scheduler::Impl* impl) {
  impl->context.is_stopped = true;
  impl->listener.stop_listening();
  for (const SessionPtr& session : impl->sessions.all()) session->fail({Code::kCancelled, "stopping"});
  impl->driver.settle();
  impl->agenda->close();
  close_connections(impl);
  co_return Result<>{};
}

}  // namespace

void Scheduler::stop() {
  if (!impl_->started || impl_->context.is_stopped) return;
  (void)net::block_on(impl_->context.loop.executor(), shut(impl_.get()));
  impl_->context.scope.stop_and_wait(0ms);
}

namespace {

std::shared_ptr<Download> reader_of(Scheduler::Impl* impl, SessionPtr session) {
  return add_reader(impl->context.loop.executor(), impl->planner, impl->fetcher, std::move(session));
}

net::Task<std::shared_ptr<Download>> download_here(Scheduler::Impl* impl, Sessions::Request request) {
  if (impl->announcer == nullptr) co_return fail(Code::kUnsupported, "this host only seeds blobs and cannot download them");
  KR_CO_TRY(auto session, co_await impl->sessions.session_for(std::move(request)));
  if (session->torrent()->is_source()) co_return fail(Code::kConflict, "this host is the blob's source");
  co_return reader_of(impl, std::move(session));
}

net::Task<std::shared_ptr<Download>> search_here(Scheduler::Impl* impl, std::string ns, Digest digest) {
  KR_CO_TRY(auto session, co_await impl->search.find_among_contacts(std::move(ns), digest));
  co_return reader_of(impl, std::move(session));
}

net::Task<std::shared_ptr<Download>> join_here(Scheduler::Impl* impl, std::string ns, Digest digest) {
  const SessionPtr session = impl->sessions.find(digest);
  if (!session || !session->is_downloading() || session->ns() != ns || session->metainfo().digest != digest || session->torrent()->checks()->damaged())
    co_return fail(Code::kNotFound, "{} is not being downloaded", digest.str());
  co_return reader_of(impl, session);
}

net::Task<void> remove_here(Scheduler::Impl* impl, Digest digest) {
  impl->suspects.forget(digest);
  if (const SessionPtr session = impl->sessions.find(digest)) session->fail({Code::kCancelled, fmt::format("{} was deleted", digest.str())});
  impl->driver.settle();  // closes its file
  co_return Result<>{};
}

net::Task<void> release_here(Scheduler::Impl* impl, std::vector<Digest> digests) {
  for (const Digest& digest : digests) impl->driver.release(digest);
  impl->driver.settle();  // closes their files
  co_return Result<>{};
}

net::Task<void> nothing() { co_return Result<>{}; }

net::Task<std::set<Digest>> in_use_here(Scheduler::Impl* impl) { co_return impl->driver.in_use(); }

net::Task<std::vector<BlacklistEntry>> blacklist_here(Scheduler::Impl* impl) {
  std::vector<BlacklistEntry> all;
  for (const SessionPtr& session : impl->sessions.all())
    for (const auto& entry : session->swarm().blacklist(now())) all.push_back({entry.peer, session->infohash(), entry.remaining});
  co_return all;
}

net::Task<SchedulerStats> stats_here(Scheduler::Impl* impl) {
  SchedulerStats stats = impl->context.totals;
  stats.torrents = impl->sessions.all().size();
  stats.connections = impl->links.size();
  co_return stats;
}

net::Task<void> move_here(Scheduler::Impl* impl, std::string host, PeerId peer_id) {
  SchedulerOptions& options = impl->context.options;
  options.host = std::move(host);
  for (const SessionPtr& session : impl->sessions.all()) {
    session->announces.capability.clear();  // it names the address
    session->announces.renew_at = {};
    session->steer().set_self(peer_id);
  }
  if (std::exchange(options.peer_id, peer_id) != peer_id) close_connections(impl);
  co_return Result<>{};
}

net::Task<void> reconfigure_here(Scheduler::Impl* impl, Tuning tuning) {
  impl->context.options.tuning = tuning;
  impl->uploader.reset_limit();
  impl->receiver.reset_limit();
  for (const SessionPtr& session : impl->sessions.all()) session->retune(tuning);
  close_connections(impl);
  co_return Result<>{};
}

net::Task<SchedulerOptions> options_here(Scheduler::Impl* impl) { co_return impl->context.options; }

}  // namespace

net::Task<std::shared_ptr<Download>> Scheduler::download(std::string ns, TorrentInfo info, Medium medium, std::optional<LayerPlace> place) {
  const Digest name = info.swarm();
  return net::on(impl_->context.loop.executor(), download_here(impl_.get(), {{std::move(ns), name, true, std::move(info), place}, medium}));
}

net::Task<std::shared_ptr<Download>> Scheduler::download_into(std::string ns, TorrentInfo info, std::shared_ptr<Torrent> file) {
  const Digest name = info.swarm();
  return net::on(impl_->context.loop.executor(), download_here(impl_.get(), {{std::move(ns), name, true, std::move(info)}, Medium::kAny, std::move(file)}));
}

net::Task<std::shared_ptr<Download>> Scheduler::join(std::string ns, Digest digest) {
  return net::on(impl_->context.loop.executor(), join_here(impl_.get(), std::move(ns), digest));
}

net::Task<std::shared_ptr<Download>> Scheduler::resume(std::string ns, Digest digest) {
  return net::on(impl_->context.loop.executor(), download_here(impl_.get(), {{std::move(ns), digest, true}}));
}

net::Task<std::shared_ptr<Download>> Scheduler::download_from_contacts(std::string ns, Digest digest) {
  return net::on(impl_->context.loop.executor(), search_here(impl_.get(), std::move(ns), digest));
}

net::Task<std::string> Scheduler::fetch_blob(std::string ns, Digest digest, std::uint64_t bytes_min, std::uint64_t bytes_max) {
  return net::on(impl_->context.loop.executor(), impl_->fetcher.fetch_blob(std::move(ns), digest, bytes_min, bytes_max));
}

net::Task<void> Scheduler::throttle(std::uint64_t bytes) { return net::on(impl_->context.loop.executor(), impl_->receiver.throttle(nullptr, bytes)); }

net::Task<void> Scheduler::remove(Digest digest) { return net::on(impl_->context.loop.executor(), remove_here(impl_.get(), digest)); }

net::Task<void> Scheduler::release(std::vector<Digest> digests) {
  return net::on(impl_->context.loop.executor(), release_here(impl_.get(), std::move(digests)));
}

net::Task<std::set<Digest>> Scheduler::in_use() { return net::on(impl_->context.loop.executor(), in_use_here(impl_.get())); }

net::Task<void> Scheduler::probe(Duration timeout) {
  return net::with_deadline(timeout, net::on(impl_->context.loop.executor(), nothing()), "scheduler probe");
}

net::Task<std::vector<BlacklistEntry>> Scheduler::blacklist() {
  return net::on(impl_->context.loop.executor(), blacklist_here(impl_.get()));
}

net::Task<SchedulerStats> Scheduler::stats() { return net::on(impl_->context.loop.executor(), stats_here(impl_.get())); }

net::Task<void> Scheduler::move(std::string host, PeerId peer_id) {
  return net::on(impl_->context.loop.executor(), move_here(impl_.get(), std::move(host), peer_id));
}

net::Task<void> Scheduler::reconfigure(Tuning tuning) {
  return net::on(impl_->context.loop.executor(), reconfigure_here(impl_.get(), tuning));
}

net::Task<SchedulerOptions> Scheduler::options() { return net::on(impl_->context.loop.executor(), options_here(impl_.get())); }

}  // namespace kraken::p2p
