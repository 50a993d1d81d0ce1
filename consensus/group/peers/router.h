#pragma once
// Carries requests and replies: within this node, to a peer, or through a third node when the direct link is cut.
// Either may be lost.

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "consensus/group/peers/connectivity.h"

namespace kraken::group {

/// Where a reply goes.
struct Origin {
  std::size_t peer = kNobody;
  std::uint64_t id = 0;
  PendingPtr waiter{};  // of a local proposal, which the applier completes without a detour over the loop
};

inline constexpr Duration kReplyTimeout = std::chrono::milliseconds(1500);

class Router {
 public:
  class Handler {
   public:
    virtual ~Handler() = default;
    virtual void on_request(Origin origin, Request request) = 0;
    /// A reply to send().
    virtual void on_reply(Reply reply) = 0;
  };
  using Callback = std::move_only_function<void(Reply)>;

  Router(Context& context, Peers& peers, const Topology& topology, const Connectivity& connectivity, Handler& handler);

  std::uint64_t next_id() { return next_id_++; }
  bool reaches(std::size_t peer) const { return peers_.connected(peer) || relay_for(peer) != kNobody; }
  /// The caller sets the ID and watches for the timeout.
  void send(std::size_t peer, Request request, PendingPtr waiter = nullptr);
  /// Calls `done` once: with the reply, or with kLost after the timeout or when the connection breaks.
  void call(std::size_t peer, Request request, Duration timeout, Callback done);
  void reply(const Origin& origin, Reply reply);
  /// Computes the reply on a reader thread.
  void reply_from_worker(const Origin& origin, std::move_only_function<Reply()> compute);

  Result<> on_requests(std::size_t peer, std::string_view payload);
  Result<> on_replies(std::string_view payload);
  /// Fails the calls that have timed out, and those to the peer `down`.
  void expire(std::size_t down = kNobody);
  bool has_local_replies() const { return !local_replies_.empty(); }
  void deliver_local_replies();

 private:
  struct Call {
    std::size_t peer = kNobody;
    MonotonicTime deadline{};
    Callback done;
  };
  std::size_t relay_for(std::size_t peer) const;
  void relay(const Origin& origin, Request request);
  void deliver(Reply reply);

  Context& context_;
  Peers& peers_;
  const Topology& topology_;
  const Connectivity& connectivity_;
  Handler& handler_;
  std::uint64_t next_id_;
  std::map<std::uint64_t, Call> calls_;
  std::vector<Reply> local_replies_;
};

}  // namespace kraken::group
