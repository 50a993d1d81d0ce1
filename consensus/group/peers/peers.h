#pragma once
// The nodes that this one talks to, and the frames waiting to go to each. A peer is an index that keeps its label for
// the life of the process; this node is one of them. Messages, requests and replies are batched until the end of the
// turn.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/ports/context.h"
#include "consensus/group/wire/frame.h"
#include "consensus/group/wire/requests.h"

namespace kraken::group {

inline constexpr std::size_t kNobody = ~std::size_t{0};

struct PeerInfo {
  std::string label;
  std::optional<Incarnation> outbound{}, inbound{};  // from the last handshake in each direction
  std::uint32_t version = kFirstVersion;  // of its binary, which closes the connection on frames of a later one
  MonotonicTime up_since{};
  bool aside = false;  // it has asked not to be given leadership
  MonotonicTime aside_since{};
};

class Peers {
 public:
  explicit Peers(Context& context);

  std::size_t size() const { return peers_.size(); }
  std::size_t self() const { return self_; }
  const std::vector<std::size_t>& others() const { return others_; }
  PeerInfo& operator[](std::size_t peer) { return peers_[peer].info; }
  const PeerInfo& operator[](std::size_t peer) const { return peers_[peer].info; }
  std::optional<std::size_t> find(std::string_view label) const;
  std::size_t add(const Member& member);

  bool can_send(std::size_t peer) const { return context_.network.up(peer); }
  /// A request and its reply need both connections.
  bool connected(std::size_t peer) const { return context_.network.up_both(peer); }
  void on_up(std::size_t peer);

  /// Sends one frame at once, if there is a connection.
  void send(std::size_t peer, FrameKind kind, std::string_view payload, bool droppable = false);
  void broadcast(FrameKind kind, std::string_view payload, bool droppable = false);
  void queue(std::size_t peer, const raft::Message& message);
  void queue(std::size_t peer, const Request& request);
  void queue(std::size_t peer, const Reply& reply);
  void flush();
  Result<std::vector<raft::Message>> decode_beats(std::size_t peer, std::string_view payload);

 private:
  struct Buffer {
    FrameKind kind;
    std::string payload{}, frames{};
    bool empty() const { return payload.empty() && frames.empty(); }
    /// Turns the payload into a frame if it has at least `bytes`.
    void seal(std::size_t bytes);
    std::string take();
  };
  struct Peer {
    PeerInfo info;
    Buffer messages{FrameKind::kMessages}, requests{FrameKind::kRequests}, replies{FrameKind::kReplies};
    std::vector<raft::Message> beats{};
    BeatCoder encoder{}, decoder{};
  };

  Context& context_;
  std::vector<Peer> peers_;
  std::vector<std::size_t> others_;
  std::size_t self_ = kNobody;
};

}  // namespace kraken::group
