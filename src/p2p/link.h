#pragma once
// Link: a connection while it carries one blob. Internal to src/p2p. Threads: the scheduler's loop.

#include "src/p2p/contacts.h"
#include "src/p2p/session.h"
#include "src/p2p/wire.h"

namespace kraken::p2p {

/// The frames that wait to be sent.
class Outbox {
 public:
  /// `can_wait`: it goes out with the next message.
  void add(const Message& message, bool can_wait) {
    constexpr std::size_t kDeferredMax = 32;
    frames_ += encode(message);
    if (++count_ >= kDeferredMax || !can_wait) wake.notify();
  }
  std::size_t size() const { return count_; }
  bool empty() const { return count_ == 0; }
  std::string take() {
    count_ = 0;
    return std::exchange(frames_, {});
  }

  net::Event wake;  // the link's writer has something to do

 private:
  std::string frames_;
  std::size_t count_ = 0;
};

/// What a handshake has settled.
struct Terms {
  PeerInfo peer;
  Digest name;
  std::string capability;  // that the peer showed, if one was required
  bool may_take = true;    // pieces, by what it showed
  bool is_outgoing = false;
  bool is_reusable = false;  // the peer knows Release
  bool crosses_zones = false;
};

/// Written by the uploader.
struct Sending {
  std::optional<PieceRun> run;  // that Giver chose to send next
  std::uint64_t left = 0;       // its bytes that have not been written
  bool has_begun = false;
  std::uint64_t bytes = 0;
};

/// Written by the receiver.
struct Receiving {
  std::string midstates;          // sent ahead of the next payload
  std::vector<PieceRun> landing;  // they have been read, and wait for their verdict
  net::Event landed;
  std::uint64_t bytes = 0;  // of good pieces
};

struct Link {
  void send(const Message& message, bool can_wait = false) {
    if (!is_closed) out.add(message, can_wait);
  }

  const swarm::ConnectionId id;
  const std::shared_ptr<Wire> wire;
  const SessionPtr session;
  Terms terms;
  Outbox out = {};
  Sending sending = {};
  Receiving receiving = {};
  bool is_writing = false;
  bool is_closed = false;
  net::Latch closed{1};
  std::shared_ptr<Drain> drain = nullptr;  // once it is closed by a Release
  MonotonicTime active_at{};
};

}  // namespace kraken::p2p
