#pragma once
// A process's connections, with the engine's real handshakes and frames. As with TCP, bytes keep their order, a cut
// link stalls a connection until it times out, and one end may outlive the other. Unless Link::ordered is set, Raft
// messages and requests are also lost and reordered individually.

#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/ports/ports.h"
#include "consensus/group/wire/frame.h"
#include "tests/sim/event_queue.h"

namespace kraken::sim::whole {

class Process;

class Sockets final : public group::PeerNetwork {
 public:
  Sockets(Process& process, const std::vector<group::Member>& members);
  void start();
  /// The process has ended, and its kernel closes the connections.
  void close_all();

  size_t add(group::Member member) override;
  void set_addresses(size_t, std::vector<group::Member>) override {}  // a label is its own address here
  const group::Member& address(size_t peer) const override { return peers_[peer].member; }
  const group::Member& dialled(size_t peer) const override { return peers_[peer].member; }
  bool up(size_t peer) const override { return peers_[peer].up; }
  bool up_both(size_t peer) const override { return peers_[peer].up && peers_[peer].inbound; }
  MonotonicTime heard(size_t peer) const override { return peers_[peer].heard; }
  const std::string& refused(size_t peer) const override { return peers_[peer].refused; }
  bool send(size_t peer, std::string frames, bool droppable) override;
  void flush(size_t peer) override;
  void drop_inbound(size_t peer) override;
  void drop_outbound(size_t peer) override;

 private:
  struct Packet {
    Time due{};
    std::string bytes;  // empty: the end of the stream
    bool altered = false;
  };
  struct Connection {
    Sockets& sender;
    Sockets& receiver;
    size_t at_sender = 0, at_receiver = 0;  // the other end's peer number
    std::deque<Packet> in_flight{};
    bool broken = false;
  };
  struct Peer {
    group::Member member;
    size_t node = 0;
    Connection *outbound = nullptr, *inbound = nullptr;
    bool up = false;
    std::string queued{}, refused{};
    MonotonicTime heard = MonotonicTime::min();
    Time backoff{};
    uint64_t dial_timer = 0;  // identifies the one that counts
  };
  size_t node() const;

  // The sending end.
  void dial_after(size_t peer, Time delay);
  void dial(size_t peer);
  void on_welcome(Connection& connection, const std::string& bytes);
  void outbound_closed(Connection& connection);
  bool is_filtered(const group::Frame& frame) const;
  void check_request_ids(const group::Frame& frame);
  Packet packet_for(const Connection& connection, std::string bytes);
  void send_ordered(Connection& connection, std::string bytes);
  void send_unordered(Connection& connection, std::string_view bytes, bool may_repeat);

  // The receiving end.
  void on_hello(Connection& connection, const std::string& bytes);
  void take_next(Connection& connection);
  void read(Connection& connection, const Packet& packet);
  void inbound_closed(Connection& connection);

  void reset(Connection& connection);
  void check_admitted(Process& other) const;

  Process& process_;
  std::vector<Peer> peers_;
  std::deque<Connection> connections_;  // all that this process has dialled
  bool started_ = false, has_sent_request_ = false;
};

}  // namespace kraken::sim::whole
