#pragma once
// Sends pieces to peers, when Giver allows it.
// A part of the scheduler (context.h).

#include "src/p2p/context.h"

namespace kraken::p2p {

class Uploader : Part {
 public:
  using Part::Part;

  void give();
  net::Task<void> give_loop();
  net::Task<void> send_piece(LinkPtr link, std::uint32_t piece);
  void remove_link(const LinkPtr& link);
  swarm::Giver& giver() { return giver_; }
  void reset_limit() { egress_ = TokenBucket(options_.egress_bytes_per_second); }

 private:
  std::uint64_t uplink_backlog();
  net::Task<void> send_payload(LinkPtr link, std::uint32_t piece);
  net::Task<void> send_bytes(LinkPtr link, std::string head, std::uint64_t offset, std::uint64_t bytes);

  swarm::Giver giver_{options_.giver};
  TokenBucket egress_{options_.egress_bytes_per_second};
  std::vector<LinkPtr> uploading_;                // until the kernel has sent their pieces
  MonotonicTime give_at_ = MonotonicTime::max();  // when give_loop runs next
  net::Event give_sooner_;
  std::uint32_t looks_since_backlog_ = 0;
};

}  // namespace kraken::p2p
