#pragma once
// Queues peers' requests, and sends their pieces when Giver allows it. A part of the scheduler (scheduler_impl.h).

#include "src/p2p/context.h"
#include "src/p2p/link.h"

namespace kraken::p2p {

class Uploader {
 public:
  explicit Uploader(Context& context) : context_(context) {}

  void add_link(const LinkPtr& link) { links_[link->id] = link; }
  void remove_link(const LinkPtr& link);
  std::optional<Violation> request(Link& link, const PieceRequest& request);
  void cancel(swarm::ConnectionId id, std::uint32_t piece) { giver_.cancelled(id, piece); }
  bool has_request(swarm::ConnectionId id) const { return giver_.has_request(id); }
  /// The peer has further pieces, which changes the rank of its requests.
  void peer_advanced(const Link& link);

  /// Assigns requests to their links, whose writers then call `send`.
  void give();
  /// After a burst of messages, so that the requests of a run are all known.
  void give_if_requested();
  net::Task<void> give_loop();
  net::Task<void> send(LinkPtr link);
  void reset_limit() { egress_ = TokenBucket(context_.options.tuning.egress_bytes_per_second); }

 private:
  std::uint64_t uplink_backlog();
  net::Task<void> send_payload(LinkPtr link, PieceRun run);
  net::Task<void> send_bytes(LinkPtr link, std::string head, std::uint64_t offset, std::uint64_t bytes);
  void count_sent(Link& link, PieceRun run);

  Context& context_;
  swarm::Giver giver_{context_.options.giver};
  TokenBucket egress_{context_.options.tuning.egress_bytes_per_second};
  std::map<swarm::ConnectionId, LinkPtr> links_;
  std::vector<LinkPtr> uploading_;                // until the kernel has sent their pieces
  MonotonicTime give_at_ = MonotonicTime::max();  // when give_loop runs next
  net::Event give_sooner_;
  bool has_new_requests_ = false;
  std::uint32_t looks_since_backlog_ = 0;
};

}  // namespace kraken::p2p
