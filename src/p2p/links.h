#pragma once
// The connections that carry a blob: their authorization, their messages and their end.
// A part of the scheduler (context.h).

#include "src/net/thread_load.h"
#include "src/p2p/context.h"

namespace kraken::p2p {

class Links : Part {
 public:
  using Part::Part;

  net::Loop& loop_for_handshake();
  /// Without what belongs to a session.
  Handshake handshake_for(const Digest& name) const;
  Handshake handshake_of(const Session& session, const Wire& wire, bool is_dialler) const;
  Result<LinkPtr> make_link(std::shared_ptr<Wire> wire, SessionPtr session, PeerInfo peer, const Handshake& theirs);
  void adopt(LinkPtr link);
  /// `can_wait`: it goes out with the next message.
  void queue(Link& link, const Message& message, bool can_wait = false);
  void close(const LinkPtr& link);
  /// Like `close`, but keeps the connection if the peer can.
  void release(const LinkPtr& link, std::uint32_t in_transit = 0);
  void close_unauthorized();
  void close_unreachable();
  void breach(const PeerInfo& peer, const Violation& violation);
  /// Whether the peer may have pieces of the blob; counted where not.
  net::Task<void> admit(Digest digest, PeerInfo peer, std::string capability);
  /// Passes the result on; a kDenied is counted, and now and then logged.
  Result<> note_denial(const PeerInfo& peer, Result<> result);
  /// Idle connections too.
  void close_all();
  const std::map<swarm::ConnectionId, LinkPtr>& all() const { return links_; }
  bool is_full() const { return links_.size() >= options_.connections_max; }

 private:
  net::Loop& loop_for(const Session& session);
  Result<> leave_busy_loop(Link& link);
  net::Task<void> read_loop(LinkPtr link);
  net::Task<void> write_loop(LinkPtr link);
  std::optional<Violation> handle(const LinkPtr& link, const Message& message);
  void detach(const LinkPtr& link);

  std::map<swarm::ConnectionId, LinkPtr> links_;
  net::ThreadLoad load_;
  std::size_t next_loop_ = 0;
  std::uint32_t next_connection_ = 1;
  MonotonicTime denial_told_{};  // when the log last named a peer without permission
};

}  // namespace kraken::p2p
