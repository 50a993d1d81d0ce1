#pragma once
// Decides whether a peer may have a blob, and counts and logs those that may not or that break the protocol.
// A part of the scheduler (scheduler_impl.h).

#include "src/p2p/announcer.h"
#include "src/p2p/context.h"
#include "src/p2p/link.h"

namespace kraken::p2p {

class Guard {
 public:
  /// `announcer` may be null.
  Guard(Context& context, Announcer* announcer)
      : admission_(context.options.admission), announcer_(announcer), counters_(context.counters) {}

  bool is_on() const { return admission_ != nullptr && admission_->is_on(); }
  net::Task<void> admit(Digest digest, PeerInfo peer, std::string capability);
  /// A capability may expire, or its holder be revoked, in the middle of a blob.
  bool still_admits(const Link& link);
  /// Passes the result on; a kDenied is counted, and now and then logged.
  Result<> note_denial(const PeerInfo& peer, Result<> result);
  void breach(const PeerInfo& peer, const Violation& violation);

 private:
  const Admission* const admission_;
  Announcer* const announcer_;
  Metrics& counters_;
  MonotonicTime denial_told_{};  // when the log last named a peer without permission
};

}  // namespace kraken::p2p
