#pragma once
// The connections that carry a blob: their messages and their end. A part of the scheduler (scheduler_impl.h).

#include "src/net/thread_load.h"
#include "src/p2p/receive.h"
#include "src/p2p/uploader.h"

namespace kraken::p2p {

class Links {
 public:
  Links(Context& context, Guard& guard, Contacts& contacts, Receiver& receiver, Uploader& uploader)
      : context_(context), guard_(guard), contacts_(contacts), receiver_(receiver), uploader_(uploader) {}

  Result<LinkPtr> make_link(std::shared_ptr<Wire> wire, SessionPtr session, PeerInfo peer, const Handshake& theirs);
  void adopt(const LinkPtr& link);
  void close(const LinkPtr& link);
  /// Like `close`, but keeps the connection if the peer can. An accepted one is then the listener's again.
  void release(const LinkPtr& link, std::uint32_t in_transit = 0);
  void close_if(const Session& session, const std::function<bool(const Link&)>& is_due);
  void close_unauthorized();
  void close_unreachable();
  void close_all();
  std::size_t size() const { return links_.size(); }
  bool is_full() const { return links_.size() >= context_.options.tuning.connections_max; }

 private:
  using ById = std::map<swarm::ConnectionId, LinkPtr>;

  net::Loop& next_loop();
  Result<> leave_busy_loop(Link& link);
  net::Task<void> read_loop(LinkPtr link);
  net::Task<void> write_loop(LinkPtr link);
  std::optional<Violation> handle(Link& link, const Message& message);
  void close_if(const ById& among, const std::function<bool(const Link&)>& is_due);
  void detach(const LinkPtr& link);

  Context& context_;
  Guard& guard_;
  Contacts& contacts_;
  Receiver& receiver_;
  Uploader& uploader_;
  ById links_;
  net::ThreadLoad load_;
  std::size_t next_loop_ = 0;
  std::uint32_t next_connection_ = 1;
};

}  // namespace kraken::p2p
