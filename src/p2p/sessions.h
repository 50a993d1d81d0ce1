#pragma once
// The torrents in memory: opens them, carries out what their swarms decide, and forgets them.
// A part of the scheduler (context.h).

#include "src/net/single_flight.h"
#include "src/p2p/context.h"

namespace kraken::p2p {

class Sessions : Part {
 public:
  using Part::Part;

  struct Request {
    std::string ns;
    Digest name;
    bool download = false;  // else it is for a peer
    std::optional<TorrentInfo> info = std::nullopt;
    Medium medium = Medium::kAny;
    std::shared_ptr<Torrent> file = nullptr;  // null: the store's
    std::optional<LayerPlace> place = std::nullopt;
  };
  /// The session of that name if there is one, else a new one.
  net::Task<SessionPtr> session_for(Request request);
  /// Fails the session and removes its pieces.
  net::Task<void> discard(SessionPtr session, Error error);
  /// Carries out what the swarm decided.
  void settle(const SessionPtr& session);
  void fail_session(const SessionPtr& session, Error error);
  void set_limits(Session& session) const;
  net::Task<void> tick_loop();
  /// Null: there is none.
  SessionPtr find(const Digest& name) const;
  const std::map<Digest, SessionPtr>& all() const { return sessions_; }
  /// Unless the name is taken.
  void rename(const SessionPtr& session, const Digest& name);
  net::Task<std::set<Digest>> in_use() const;
  /// The swarm has a new piece: wakes the readers and the hasher.
  void note_progress(Session& session);

 private:
  net::Task<std::shared_ptr<Torrent>> open_torrent(const Request& request);
  SessionPtr start_session(std::shared_ptr<Torrent> torrent, Request request);
  /// Tells the next layer of its image how busy the earlier ones keep the link.
  void pace_next_layer(Session& session);
  void forget(const SessionPtr& session);
  void advance_prefix(Session& session);
  void tick_session(const SessionPtr& session);
  /// Whether nothing is left to do for it.
  bool is_idle(const Session& session) const;
  net::Task<SessionPtr> open(Request request);

  std::map<Digest, SessionPtr> sessions_;
  std::map<LayerPlace, SessionPtr> layers_;  // those of `sessions_` that are incomplete and have a place
  net::SingleFlight<Digest, SessionPtr> opening_;
  net::Event busy_;  // wakes tick_loop
};

}  // namespace kraken::p2p
