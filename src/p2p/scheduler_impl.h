#pragma once
// Scheduler::Impl, whose functions are grouped by the files that define them. README.md says what each file does.

#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <string>

#include <boost/asio/post.hpp>

#include "src/base/metrics.h"
#include "src/base/token_bucket.h"
#include "src/net/file_pool.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "src/p2p/buffers.h"
#include "src/p2p/scheduler.h"
#include "src/p2p/session.h"

namespace kraken::p2p {

struct Metrics {
  Metrics();
  metrics::Counter& from_origins;
  metrics::Counter& from_peers;
  metrics::Counter& fallback;
  metrics::Counter& ranges;
  metrics::Counter& across_zones;
  metrics::Counter& given;
  metrics::Counter& pieces_given;
  metrics::Counter& bad_pieces;
  metrics::Counter& discarded;
  metrics::Counter& dials_failed;
  metrics::Counter& dialled;
  metrics::Counter& reused;
  metrics::Counter& refused;
  metrics::Counter& denied;
  metrics::Counter& downloads_done;
  metrics::Counter& downloads_failed;
  metrics::Gauge& links;
  metrics::Gauge& torrents;
  std::array<metrics::Counter*, kBreachCount> breaches{};
};

using SessionPtr = std::shared_ptr<Session>;
using LinkPtr = std::shared_ptr<Link>;

struct Receipt;

/// Runs a job on the pool, however long that is full.
template <class Job>
auto run_patiently(net::FilePool& pool, Job job) -> decltype(pool.run(job)) {
  for (;;) {
    auto result = co_await pool.run(job);
    if (result || result.error().code != Code::kOverloaded) co_return result;
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(2)));
  }
}

struct Scheduler::Impl {
  Impl(net::Loop& on, net::FilePool& files, SchedulerOptions with, PieceStore& in, Announcer* through);

  // --- scheduler.cc
  MonotonicTime now() const { return system_clock().monotonic(); }
  net::Task<void> tick_loop();
  void tick_session(const SessionPtr& session);
  /// Whether nothing is left to do for it.
  bool is_idle(const Session& session) const;

  // --- download.cc
  std::shared_ptr<Download> add_reader(SessionPtr session);

  // --- plan.cc
  /// Tells the swarm which pieces are wanted.
  void plan(const SessionPtr& session);
  /// Returns the pieces that the readers need next, and erases others to make room.
  static Bitfield move_window(Session& session);
  void note_demand(const SessionPtr& session, Interest interest);
  void choose_filling();

  // --- growth.cc
  net::Task<void> follow_store(SessionPtr session);
  net::Task<void> follow_tracker(SessionPtr session);
  Result<> apply(const SessionPtr& session, TorrentInfo update);

  // --- sessions.cc
  struct Request {
    std::string ns;
    Digest name;
    bool download = false;  // else it is for a peer
    std::optional<TorrentInfo> info = std::nullopt;
    Medium medium = Medium::kAny;
  };
  /// The session of that name if there is one, else a new one.
  net::Task<SessionPtr> session_for(Request request);
  net::Task<std::shared_ptr<Torrent>> open_torrent(const Request& request);
  SessionPtr start_session(std::shared_ptr<Torrent> torrent, Request request);
  /// Fails the session and removes its pieces.
  net::Task<void> discard(SessionPtr session, Error error);
  /// Carries out what the swarm decided.
  void settle(const SessionPtr& session);
  void fail_session(const SessionPtr& session, Error error);
  void forget(const SessionPtr& session);
  net::Task<void> announce(SessionPtr session, bool complete);
  void set_limits(Session& session) const;
  /// How long until a limit lets so many bytes pass.
  Duration delay(TokenBucket& bucket, std::uint64_t bytes) const;
  static net::Task<void> pause(Duration delay);
  void advance_prefix(Session& session);

  // --- inbound.cc
  net::Task<void> accept_loop();
  net::Task<void> inbound(net::Socket socket);
  net::Task<void> secure_and_respond(std::shared_ptr<Wire> wire);
  /// Waits for another handshake on an accepted connection.
  void await_next(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain = nullptr);
  net::Task<void> respond_again(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain);
  net::Task<void> respond(std::shared_ptr<Wire> wire, Decoded<Message> message);
  /// False: refused.
  net::Task<bool> accept_link(std::shared_ptr<Wire> wire, PeerInfo peer, Handshake handshake);

  // --- outbound.cc
  struct Response {
    Contacts::Idle connection;
    Handshake handshake;
  };
  /// Sends a handshake on an idle connection, or else a new one. kNotFound, kClosed: refused, with and without a Release.
  net::Task<Response> exchange(PeerInfo peer, std::function<Handshake(const Wire&)> make);
  net::Task<void> outbound(SessionPtr session, PeerInfo peer);
  net::Task<void> open_link(SessionPtr session, PeerInfo peer);

  // --- outage.cc
  struct Search;
  net::Task<std::shared_ptr<Download>> download_from_contacts(std::string ns, Digest digest);
  net::Task<void> query(PeerInfo peer, std::shared_ptr<Search> search);
  net::Task<Message> answer_query(Handshake query);
  /// Lets a download go on without a tracker.
  void turn_to(const SessionPtr& session, const std::vector<PeerInfo>& agents);

  // --- links.cc
  net::Loop& loop_for_handshake();
  net::Loop& loop_for(const Session& session);
  /// Without what belongs to a session.
  Handshake handshake_for(const Digest& name) const;
  Handshake handshake_of(const Session& session, const Wire& wire, bool is_dialler) const;
  Result<LinkPtr> make_link(std::shared_ptr<Wire> wire, SessionPtr session, PeerInfo peer, const Handshake& theirs);
  void adopt(LinkPtr link);
  net::Task<void> read_loop(LinkPtr link);
  net::Task<void> write_loop(LinkPtr link);
  std::optional<Violation> handle(const LinkPtr& link, const Message& message);
  /// `can_wait`: it goes out with the next message.
  void queue(Link& link, const Message& message, bool can_wait = false);
  void close(const LinkPtr& link);
  /// Like `close`, but keeps the connection if the peer can.
  void release(const LinkPtr& link, std::uint32_t in_transit = 0);
  void detach(const LinkPtr& link);
  void close_unauthorized();
  void close_unreachable();
  void breach(const PeerInfo& peer, const Violation& violation);
  /// Whether the peer may have pieces of the blob; counted where not.
  net::Task<void> admit(Digest digest, PeerInfo peer, std::string capability);
  /// Passes the result on; a kDenied is counted, and now and then logged.
  Result<> note_denial(const PeerInfo& peer, Result<> result);

  // --- upload.cc
  void give();
  net::Task<void> give_loop();
  std::uint64_t uplink_backlog();
  net::Task<void> send_piece(LinkPtr link, std::uint32_t piece);
  net::Task<void> send_payload(LinkPtr link, std::uint32_t piece);
  net::Task<void> send_bytes(LinkPtr link, std::string head, std::uint64_t offset, std::uint64_t bytes);

  // --- verify.cc
  net::Task<void> hash_loop(SessionPtr session);
  net::Task<void> check_loop(SessionPtr session);
  net::Task<void> finish(SessionPtr session);

  // --- receive.cc
  net::Task<std::optional<Violation>> receive(LinkPtr link, PiecePayload payload);
  net::Task<void> land(LinkPtr link, PiecePayload payload, std::shared_ptr<Receipt> receipt);
  void judge(const LinkPtr& link, const PiecePayload& payload, const Receipt& receipt);
  /// Until at most so many pieces wait for their verdict.
  static net::Task<void> until_judged(LinkPtr link, std::size_t landing_max = 0);
  net::Task<void> read_chunk(LinkPtr link, std::span<char> into);
  /// Verifies and writes a whole piece. A write error fails the session.
  net::Task<void> store_piece(SessionPtr session, std::uint32_t piece, std::string_view content);
  void count_received(Session& session, bool from_origin, std::uint64_t bytes);
  /// The swarm has a new piece: wakes the readers and the hasher.
  void note_progress(Session& session);

  // --- fallback.cc
  net::Task<void> fall_back(SessionPtr session, std::uint32_t piece);
  net::Task<void> fetch_piece(SessionPtr session, std::uint32_t piece);
  net::Task<std::string> fetch_range(SessionPtr session, ByteRange range);
  net::Task<std::string> ask_node(SessionPtr session, ByteRange range);

  net::Loop& loop;
  net::FilePool& pool;
  SchedulerOptions options;
  PieceStore& store;
  Announcer* announcer;
  Metrics counters;
  SchedulerStats totals;
  BufferPool buffers;
  swarm::Giver giver;
  TokenBucket egress;
  TokenBucket ingress;
  std::map<Digest, SessionPtr> sessions;
  std::weak_ptr<Session> filling;  // in the background
  MonotonicTime demanded_at{};     // a client last waited for something
  struct Opening {
    bool download = false;
    net::Event done;
    std::optional<Error> error;
  };
  std::map<Digest, std::shared_ptr<Opening>> opening;
  std::map<Digest, std::set<PeerId>> suspects;  // who gave to a blob that came out wrong
  std::map<swarm::ConnectionId, LinkPtr> links;
  Contacts contacts;
  std::deque<std::shared_ptr<Wire>> awaiting;   // accepted connections between two blobs, oldest first
  std::uint32_t handshakes = 0;                 // under way, inbound
  net::Semaphore fetches{4, 4096};              // of the HTTP fallback; each holds one piece in memory
  std::vector<LinkPtr> uploading;               // until the kernel has sent their pieces
  std::size_t next_loop = 0;
  std::uint32_t next_connection = 1;
  MonotonicTime denial_told{};                  // when the log last named a peer without a right
  net::Acceptor acceptor;
  std::atomic<std::uint16_t> bound_port{0};
  net::Event busy;                              // wakes tick_loop
  MonotonicTime give_at = MonotonicTime::max();  // when give_loop runs next
  net::Event give_sooner;
  bool started = false;
  bool stopped = false;
  net::Scope scope;                             // last: everything it runs uses the rest
};

}  // namespace kraken::p2p
