#pragma once
// Fleet: hosts that fetch the same layers from each other in virtual time. What each host decides is the product's: one
// Swarm a layer, one Giver a host, and the tracker's PeerIndex and handout. Simulated are links, connections and time.
//
// A host has one uplink and one downlink. What it gives leaves in quanta, its uploads by turns, as sockets share a
// card; a connection has at most four quanta under way, then the others go on. A receiver takes quanta in the order
// they come. Between zones they pass one link more, shared by all. Everything lies in vectors by number, and nothing is
// allocated for a piece. A seed decides everything.

#include <array>
#include <cstdint>
#include <iosfwd>
#include <optional>
#include <set>
#include <vector>

#include "src/base/clock.h"
#include "src/base/rng.h"
#include "src/node/tracker/peer_index.h"
#include "src/p2p/swarm/giver.h"
#include "src/p2p/swarm/swarm.h"
#include "tests/sim/swarm/event_queue.h"
#include "tests/sim/swarm/shape.h"

namespace kraken::swarm_sim {

using p2p::swarm::ConnectionId;

/// What became of one host.
struct Outcome {
  std::uint32_t zone = 0;
  bool late = false;
  bool vanished = false;
  MonotonicTime joined{};             // since the beginning
  std::optional<Duration> completed;  // since it joined: all layers
  Duration started{};                 // since it joined: what it asked for first
  Duration first_layer{};             // since it joined
  Duration waited{};                  // the longest of its clients for their next piece
  Duration waited_behind{};           // the same, including layers that yield to earlier ones
  Duration stood_still{};             // the longest that a layer got no byte, once it had a first piece
  Duration hashed{};                  // since it joined: the last byte, with Shape::hashed_per_second
  MonotonicTime changed_at{};         // when it became slow or vanished; zero: never
};

struct Measured {
  std::vector<Outcome> hosts;   // origins are left out
  double copies = 0;            // of all layers, that the origins gave
  double crossed = 0;           // copies that went from one zone to another
  std::uint64_t discarded = 0;  // pieces that came twice
  std::uint64_t taken_away = 0;
  std::uint64_t connections = 0;  // ever made
  std::uint64_t fetches = 0;      // HTTP requests for pieces
  std::uint64_t events = 0;
};

class Fleet {
 public:
  Fleet(Shape shape, std::uint64_t seed);
  /// Until every host that has not vanished has everything, or `limit` has passed.
  Measured run(Duration limit);
  /// The run writes a line so often, which the page of the swarm replays. `to` outlives it.
  void record(std::ostream& to, Duration every);

 private:
  enum class Kind : std::uint32_t {
    kJoin,         // host
    kNextLayer,    // host
    kTick,         // member
    kGive,         // host: an upload may be blocked
    kChange,       // host: it slows down or vanishes
    kTrickle,      // host: some bytes of what it gives slowly have come
    kAnnounce,     // member, whether complete: at the tracker
    kHandout,      // member: the tracker's answer is there
    kDial,         // member, member: the handshake
    kDialLost,     // member, member: nobody answered
    kHangUp,       // end: the other side closed
    kRequest,      // end, piece
    kCancel,       // end, piece
    kComplete,     // end
    kNews,         // note: pieces announced
    kSent,         // end: the uplink is free again
    kBegun,        // end, piece: the first bytes of a slow quantum
    kCrossed,      // end, parcel: it has passed the link between zones
    kArrived,      // end, parcel
    kChecked,      // end, parcel: a piece's sum was looked at
    kRestart,      // of all nodes
    kFetched,      // member, piece
    kFetchFailed,  // member, piece
    kGrow,         // layer
    kPoll,         // member
  };
  using Queue = EventQueue<Kind>;

  /// One host's side of a connection; the other side's number differs in the lowest bit.
  struct End {
    std::uint32_t member;
    std::uint32_t host;
    std::uint32_t piece = 0;     // that is being sent to the other side
    std::uint32_t left = 0;      // quanta of it
    std::uint32_t good = 0;      // pieces that came
    std::uint8_t under_way = 0;  // quanta that have not arrived
    bool open = true;
    bool gone = false;    // its host
    bool begun = false;   // bytes of a piece have come
    bool taking = false;  // and are wanted
  };
  struct alignas(64) Member {  // a host's part in the swarm of one layer
    p2p::swarm::Swarm swarm;
    std::uint32_t host;
    std::uint32_t prefix = 0;  // pieces that its client has read
    MonotonicTime read_at{};   // the last of them
    MonotonicTime moved_at{};  // bytes of any piece came
    MonotonicTime hashed_at{};
    bool reads = false;
    bool ticks = false;  // a tick is on its way
    std::vector<PeerInfo> handed_out;
    std::uint32_t announces = 0;
    std::uint32_t queued_ahead = 0;
  };
  struct Host {
    PeerId id;
    p2p::swarm::Giver giver;
    bool origin = false;
    bool joined = false;
    bool gone = false;
    bool silent = false;  // when it goes, nobody hears of it
    std::uint32_t zone = 0;
    std::uint32_t missing = 0;             // layers
    std::uint32_t next_layer = 0;          // that its client will pull
    double up = 0;                         // bytes per nanosecond
    std::optional<std::uint32_t> sending;  // the end whose quantum is on the uplink
    std::uint32_t turn = 0;                // of its uploads
    std::vector<std::uint32_t> uploads;    // ends
    MonotonicTime uplink_free{};
    MonotonicTime downlink_free{};
    MonotonicTime gives_at = MonotonicTime::max();
    std::uint64_t bytes_given = 0;
    std::optional<tracker::Handout> image = std::nullopt;  // the response to its one announce
    std::vector<PeerInfo> contacts = {};
    std::multiset<std::uint32_t> idle = {};  // hosts to which it has an unused connection
  };
  /// A piece that was announced to several neighbours at once.
  struct Note {
    std::uint32_t piece = 0;
    std::uint32_t count = 0;
    std::array<std::uint32_t, 30> ends;
  };
  class Clock final : public kraken::Clock {
   public:
    explicit Clock(const Queue& queue) : queue_(queue) {}
    MonotonicTime monotonic() const override { return queue_.now(); }
    WallTime wall() const override { return WallTime(queue_.now()); }

   private:
    const Queue& queue_;
  };
  struct Layer {
    InfoHash infohash;
    std::uint64_t bytes = 0;
    std::uint64_t piece_bytes = 0;
    std::uint32_t quanta = 0;  // of a piece
    bool is_direct = false;    // comes from a node over HTTP
    std::uint32_t pieces = 0;
    std::uint32_t first_pieces = 0;  // that are asked for as a range
    std::vector<PeerInfo> holders;
    bool is_requested = false;  // from the upstream

    std::uint64_t bytes_of(std::uint32_t piece) const { return std::min(piece_bytes, bytes - piece * piece_bytes); }
    std::uint64_t quantum_of(std::uint32_t piece) const { return bytes_of(piece) / quanta; }
  };
  struct Parcel {  // a quantum on its way, as one number: the piece, and whether it is its first or its last
    std::uint32_t piece;
    bool first;
    bool last;
  };
  static std::uint32_t pack(Parcel parcel);
  static Parcel unpack(std::uint32_t packed);

  // fleet.cc: hosts and what they decide
  void add_host(std::uint32_t number);
  void plan(std::uint32_t number);
  void happen(const Queue::Event& event);
  void join(std::uint32_t host);
  void pull_next_layer(std::uint32_t host);
  void change(std::uint32_t host);
  void tick(std::uint32_t member);
  void pace_next_layer(std::uint32_t number);
  void settle(std::uint32_t member);
  void carry_out(std::uint32_t member, const p2p::swarm::Action& action);
  void complete(std::uint32_t member);
  void read_on(Member& member);
  void announce(std::uint32_t member, bool complete);
  void dial(std::uint32_t from, std::uint32_t to);
  void meet(std::uint32_t host, std::uint32_t other);
  bool goes_with_image(const Member& member) const;
  void hang_up(std::uint32_t end);
  void forget_end(std::uint32_t end);
  void tell(std::uint32_t end, std::uint32_t piece);
  void hear(std::uint32_t note);

  // transfer.cc: bytes
  void request(std::uint32_t end, std::uint32_t piece);
  std::uint64_t backlog(const Host& host) const;
  void give(std::uint32_t host);
  void send(std::uint32_t host);
  void sent(std::uint32_t end);
  void reach(std::uint32_t end, std::uint32_t parcel);
  void arrived(std::uint32_t end, std::uint32_t parcel);
  void progress(std::uint32_t end, std::uint32_t piece);
  void trickle(std::uint32_t host);
  void checked(std::uint32_t end, std::uint32_t parcel);

  // cold.cc
  bool is_cold() const { return shape_.upstream_per_second > 0; }
  /// A member.
  std::uint32_t source_of(std::uint32_t layer) const {
    return static_cast<std::uint32_t>(layer % shape_.origins * layers_.size() + layer);
  }
  void begin_cold(std::uint32_t member);
  void fetch_next_piece(std::uint32_t layer);
  void grow(std::uint32_t layer);
  void poll(std::uint32_t member);

  // outage.cc
  void restart_nodes();
  bool nodes_are_up() const { return queue_.now() >= nodes_up_at_; }
  void fetch(std::uint32_t member, std::uint32_t piece);
  void fetch_ended(std::uint32_t member, std::uint32_t piece, bool succeeded);

  // record.cc
  void write_look(Duration since_begin);

  Member& member_of(std::uint32_t end) { return members_[ends_[end].member]; }
  const Layer& layer_of(std::uint32_t member) const { return layers_[member % layers_.size()]; }
  Host& host_of(std::uint32_t end) { return hosts_[ends_[end].host]; }
  bool is_alive(std::uint32_t end) { return ends_[end].open && !ends_[end].gone; }

  Shape shape_;
  Rng rng_;
  Queue queue_;
  Clock clock_;
  tracker::PeerIndex index_;
  std::vector<Layer> layers_;
  std::vector<Host> hosts_;      // origins first, departed seeders last
  std::vector<Member> members_;  // host * layers + layer
  std::vector<End> ends_;
  std::vector<Note> notes_;
  std::vector<std::uint32_t> free_notes_;
  std::uint32_t open_note_ = UINT32_MAX;       // more may be told by it
  std::vector<MonotonicTime> zone_link_free_;  // from zone * zones + to zone
  std::vector<p2p::swarm::Action> actions_;
  double zone_link_speed_;        // bytes per nanosecond
  std::uint32_t unfinished_ = 0;  // hosts
  MonotonicTime nodes_up_at_{};
  MonotonicTime upstream_free_{};
  Measured result_;
  std::ostream* recording_ = nullptr;
  Duration look_every_{};
  MonotonicTime look_at_ = MonotonicTime::max();
};

}  // namespace kraken::swarm_sim
