#include "src/p2p/sessions.h"

namespace kraken::p2p {
namespace {

/// Why the session cannot serve this request, if so.
std::optional<Error> reason_to_reopen(const Session& session, const Sessions::Request& request) {
  if (session.torrent()->is_source()) return std::nullopt;
  // Opened anew, the store keeps what of the file is right; only the rest is fetched.
  if (session.torrent()->checks()->damaged())
    return Error{Code::kCorrupt, fmt::format("blob {} is corrupt on disk", request.name.str())};
  const bool is_complete = session.swarm().is_verified();
  if (request.info && request.info->is_hashed() && !session.is_hashed() && !is_complete &&
      session.metainfo() != request.info->metainfo)
    return Error{Code::kDigestMismatch, fmt::format("a node describes {} differently", request.name.str())};
  if (request.file || (request.download && !session.is_download() && !is_complete))
    return Error{Code::kCancelled, "reopened for a download"};
  return std::nullopt;
}

}  // namespace

net::Task<SessionPtr> Sessions::session_for(Request request) {
  const Digest name = request.name;
  for (;;) {
    if (context_.is_stopped) co_return fail(Code::kCancelled, "stopping");
    if (const SessionPtr session = find(name)) {
      auto reason = reason_to_reopen(*session, request);
      if (!reason) co_return session;
      session->fail(*std::move(reason));
    }
    const auto other = opening_.find(name);
    if (!other) co_return co_await opening_.run(name, open(std::move(request)));
    KR_CO_CHECK(co_await other->wait());
    // That a peer found nothing says nothing about a download.
    if (!request.download && !other->result && other->result.error().code != Code::kCancelled) co_return other->result;
  }
}

net::Task<SessionPtr> Sessions::open(Request request) {
  KR_CO_TRY(auto torrent, co_await open_torrent(request));
  // The wire has 31 bits for a piece's length.
  if (const std::uint64_t length = torrent->metainfo().piece_length; length > INT32_MAX)
    co_return fail(Code::kUnsupported, "pieces of {} bytes are too long for the peer protocol", length);
  if (context_.is_stopped) co_return fail(Code::kCancelled, "stopping");
  const auto session =
      std::make_shared<Session>(std::move(torrent), std::move(request), context_.options, context_.pool, agenda_);
  session->open(suspects_.of(session->name()));
  if (opening_.find(session->name())->is_released) session->release();
  put(session);
  co_return session;
}

net::Task<std::shared_ptr<Torrent>> Sessions::open_torrent(const Request& request) {
  if (request.file) co_return request.file;
  if (request.medium == Medium::kAny) {
    auto found = co_await store_.find(request.name, request.ns);
    if (!request.info || (!found && found.error().code != Code::kNotFound)) co_return found;
    if (found) {
      const MetaInfo& stored = (*found)->metainfo();
      const MetaInfo& current = request.info->metainfo;
      const bool has_same_pieces = stored.length == current.length && stored.piece_length == current.piece_length;
      if ((*found)->finished() || (request.info->growth ? has_same_pieces : stored == current)) co_return found;
      KR_CO_CHECK(co_await context_.pool.run([torrent = *found] { return torrent->discard(); }));
    }
  }
  KR_CO_CHECK(request.info->metainfo.check());
  co_return co_await store_.create(*request.info, request.medium);
}

net::Task<void> Sessions::discard(SessionPtr session, Error error) {
  session->discard(std::move(error));
  // Its name stays taken meanwhile, or a new download would lose its file.
  const auto remove = [torrent = session->torrent()]() -> Result<SessionPtr> {
    KR_CHECK(torrent->discard());
    return nullptr;
  };
  KR_CO_CHECK(co_await opening_.run(session->name(), run_patiently(context_.pool, remove)));
  co_return Result<>{};
}

void Sessions::release(const Digest& name) {
  if (const SessionPtr session = find(name)) session->release();
  if (const auto opening = opening_.find(name)) opening->is_released = true;
}

void Sessions::rename(const SessionPtr& session, const Digest& name) {
  if (find(name) || opening_.find(name)) return;
  forget(session);
  session->rename(name);
  put(session);
}

void Sessions::put(const SessionPtr& session) {
  sessions_[session->name()] = session;
  context_.counters.torrents.set(static_cast<double>(sessions_.size()));
}

void Sessions::forget(const SessionPtr& session) {
  const auto found = sessions_.find(session->name());
  if (found != sessions_.end() && found->second == session) sessions_.erase(found);
  context_.counters.torrents.set(static_cast<double>(sessions_.size()));
}

SessionPtr Sessions::find(const Digest& name) const {
  const auto found = sessions_.find(name);
  return found == sessions_.end() || found->second->failure() ? nullptr : found->second;
}

std::vector<SessionPtr> Sessions::all() const {
  std::vector<SessionPtr> all;
  for (const auto& [name, session] : sessions_)
    if (!session->failure()) all.push_back(session);
  return all;
}

}  // namespace kraken::p2p
