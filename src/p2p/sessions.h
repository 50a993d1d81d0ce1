#pragma once
// The table of the torrents in memory: opens each once, and removes the files of those that were wrong.
// A part of the scheduler (scheduler_impl.h).

#include "src/net/single_flight.h"
#include "src/p2p/context.h"
#include "src/p2p/session.h"
#include "src/p2p/suspects.h"

namespace kraken::p2p {

class Sessions {
 public:
  Sessions(Context& context, PieceStore& store, const Suspects& suspects, std::shared_ptr<Agenda> agenda)
      : context_(context), store_(store), suspects_(suspects), agenda_(std::move(agenda)) {}

  struct Request : Session::Purpose {
    Medium medium = Medium::kAny;
    std::shared_ptr<Torrent> file = nullptr;  // null: the store's
  };
  /// The session of that name if there is one, else a new one.
  net::Task<SessionPtr> session_for(Request request);
  /// Fails the session and removes its pieces.
  net::Task<void> discard(SessionPtr session, Error error);
  /// Session::release for the session of that name, also if it is still being opened.
  void release(const Digest& name);
  /// Unless the name is taken.
  void rename(const SessionPtr& session, const Digest& name);
  void forget(const SessionPtr& session);

  /// Null: there is none, or it has failed.
  SessionPtr find(const Digest& name) const;
  /// Those that have not failed.
  std::vector<SessionPtr> all() const;
  /// The names whose files are being opened or removed.
  std::vector<Digest> in_transition() const { return opening_.keys(); }

 private:
  net::Task<SessionPtr> open(Request request);
  net::Task<std::shared_ptr<Torrent>> open_torrent(const Request& request);
  void put(const SessionPtr& session);

  Context& context_;
  PieceStore& store_;
  const Suspects& suspects_;
  const std::shared_ptr<Agenda> agenda_;
  std::map<Digest, SessionPtr> sessions_;
  struct Opening {
    bool is_released = false;
  };
  net::SingleFlight<Digest, SessionPtr, Opening> opening_;
};

}  // namespace kraken::p2p
