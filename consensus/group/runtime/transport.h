#pragma once
// Connections between the nodes of a cluster: to each other member one that this node dialled and writes to, and one that the
// member dialled and this node reads from. What is sent is best effort, in order while a connection lasts.
// Members are slots: numbers that stay what they are; more may come while it runs.
//
// A peer's process that ends closes its connections; `down` tells it at once. Queues are bounded: beyond send_queue_bytes the
// newest Raft messages go, then requests (which their senders repeat). Threads: everything on one loop, callbacks too.
// Frames and handshake: docs/formats/node_frames.md.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/node.h"
#include "consensus/group/ports/ports.h"
#include "consensus/group/wire/frame.h"
#include "consensus/group/wire/handshake.h"
#include "src/net/certificates.h"
#include "src/net/event.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "src/net/stream.h"

namespace kraken::group {

class Transport final : public PeerNetwork {
 public:
  struct Callbacks {
    /// What this node says first on a connection to the peer.
    std::function<Hello(std::size_t peer, Hello::Purpose purpose)> hello;
    /// The answer to who dialled. May wait for the disk.
    std::function<net::Task<Welcome>(Hello hello)> greet;
    /// Judges the answer of who was dialled; an error drops the connection.
    std::function<net::Task<void>(std::size_t peer, Welcome welcome)> welcomed;
    /// A frame of the peer. An error drops the connection.
    std::function<Result<>(std::size_t peer, FrameKind kind, std::string_view payload)> frame;
    std::function<void(std::size_t peer)> up;    // the connection to it stands
    std::function<void(std::size_t peer)> down;  // it broke, or the one from it did: the process may have ended
    /// A connection for snapshots, past its handshake, with what was read beyond it.
    std::function<void(net::Stream stream, std::string rest)> snapshot;
  };

  Transport(net::Loop& loop, std::vector<Member> members, std::size_t self, Timings timings, std::size_t queue_bytes,
            Callbacks callbacks, std::shared_ptr<const net::Certificates> certificates = nullptr);
  Transport(const Transport&) = delete;
  Transport& operator=(const Transport&) = delete;
  ~Transport() override;  // REQUIRES: stopped

  // On the loop.
  void start(net::Acceptor acceptor);
  std::size_t add(Member member) override;
  void set_addresses(std::size_t peer, std::vector<Member> addresses) override;
  const Member& address(std::size_t peer) const override { return peers_[peer]->member; }
  const Member& dialled(std::size_t peer) const override { return peers_[peer]->tried; }
  bool up(std::size_t peer) const override { return peers_[peer]->up; }
  bool up_both(std::size_t peer) const override { return peers_[peer]->up && peers_[peer]->inbound != nullptr; }
  MonotonicTime heard(std::size_t peer) const override { return peers_[peer]->heard; }
  const std::string& refused(std::size_t peer) const override { return peers_[peer]->refused; }
  bool send(std::size_t peer, std::string frames, bool droppable) override;
  void flush(std::size_t peer) override;
  std::size_t queued_bytes(std::size_t peer) const { return peers_[peer]->queued; }
  void drop_inbound(std::size_t peer) override;
  void drop_outbound(std::size_t peer) override;

  /// From a thread that is not the loop.
  void stop_and_wait();

 private:
  struct Chunk {
    std::string bytes;
    bool droppable = false;
  };
  struct Inbound;
  struct Peer {
    explicit Peer(Member who) : member(std::move(who)), tried(member) {}
    Member member;                   // with the address that answered last
    Member tried;                    // with the one that was dialled last
    std::vector<Member> addresses;   // to try; empty: `member` alone
    std::size_t next_address = 0;    // of them; stays while it is good
    bool up = false;
    std::shared_ptr<net::Stream> stream;  // to it
    std::deque<Chunk> queue;
    std::size_t queued = 0;
    bool writing = false;
    std::shared_ptr<Inbound> inbound;     // from it
    net::Event dialled;                   // by it: it is there, so dial it now
    MonotonicTime heard = MonotonicTime::min();
    std::string refused;
  };

  net::Task<void> accept_all();
  net::Task<void> serve(net::Socket socket);
  net::Task<void> read_frames(std::shared_ptr<Inbound> inbound, std::string buffer);
  net::Task<void> keep(std::size_t peer);
  net::Task<void> connect(std::size_t peer);
  struct Write;
  void write(std::size_t peer);
  net::Task<void> write_secure(std::size_t peer, std::shared_ptr<Write> out);
  void written(std::size_t peer, const Write& out, bool is_good);
  bool try_next_address(Peer& peer);
  void note_refused(std::size_t peer, const std::string& why);

  net::Loop& loop_;
  const std::size_t self_;
  const Timings timings_;
  const std::size_t queue_bytes_;
  const Callbacks callbacks_;
  const std::shared_ptr<const net::Certificates> certificates_;  // null: all links are plain
  std::vector<std::unique_ptr<Peer>> peers_;
  net::Acceptor acceptor_;
  bool started_ = false;
  bool stopping_ = false;
  net::Scope scope_;
};

/// One frame within the time: for handshakes. `buffer` keeps what was read beyond it.
struct OwnedFrame {
  FrameKind kind{};
  std::string payload;
};
net::Task<OwnedFrame> read_frame(net::Stream& stream, std::string& buffer, Duration timeout);

}  // namespace kraken::group
