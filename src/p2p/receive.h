#pragma once
// Takes pieces from the network to their files, within the ingress limits. A part of the scheduler (scheduler_impl.h).

#include "src/p2p/buffers.h"
#include "src/p2p/disk_pace.h"
#include "src/p2p/guard.h"

namespace kraken::p2p {

struct Receipt;

class Receiver {
 public:
  Receiver(Context& context, Guard& guard);

  /// Keeps them for the next payload.
  static std::optional<Violation> expect(Link& link, const MoreMidstates& message);
  net::Task<std::optional<Violation>> receive(LinkPtr link, PiecePayload payload);
  /// Until at most so many payloads wait for their verdict.
  static net::Task<void> until_judged(LinkPtr link, std::size_t landing_max = 0);
  /// Verifies and writes a whole piece. A write error fails the session.
  net::Task<void> store_piece(SessionPtr session, std::uint32_t piece, std::string_view content);
  void count_received(Session& session, bool from_origin, std::uint64_t bytes);
  /// For Swarm::set_run_max.
  std::uint32_t run_max(const Link& link) const;
  /// Waits until the limits let so many bytes in. `session` may be null.
  net::Task<void> throttle(Session* session, std::uint64_t bytes);
  void reset_limit() { ingress_ = TokenBucket(context_.options.tuning.ingress_bytes_per_second); }
  void sample_disk() { disk_->sample(now(), disk_->is_blocked()); }
  bool is_disk_slow() const { return disk_->is_slow(now()); }
  void trim_buffers() { buffers_.trim(); }

 private:
  net::Task<void> read_span(LinkPtr link, Receipt& receipt, std::span<char> into);
  net::Task<void> land(LinkPtr link, std::shared_ptr<Receipt> receipt);
  void judge(Link& link, const Receipt& receipt);

  Context& context_;
  Guard& guard_;
  BufferPool buffers_;
  const std::shared_ptr<DiskPace> disk_ = std::make_shared<DiskPace>();
  TokenBucket ingress_{context_.options.tuning.ingress_bytes_per_second};
};

}  // namespace kraken::p2p
