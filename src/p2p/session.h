#pragma once
// What the scheduler keeps in memory: a Session for each torrent in use, a Link for each connection while it carries one. Internal to p2p;
// everything here belongs to the scheduler's loop.

#include <boost/asio/ip/tcp.hpp>

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "src/base/token_bucket.h"
#include "src/core/digest.h"
#include "src/net/event.h"
#include "src/net/strand.h"
#include "src/p2p/contacts.h"
#include "src/p2p/piece_store.h"
#include "src/p2p/protocol.h"
#include "src/p2p/range_runs.h"
#include "src/p2p/swarm/swarm.h"
#include "src/p2p/wire.h"

namespace kraken::p2p {

struct Session;

struct Link {
  Link(swarm::ConnectionId link_id, std::shared_ptr<Wire> link_wire, std::shared_ptr<Session> of)
      : id(link_id), wire(std::move(link_wire)), session(std::move(of)) {}

  std::string take_frames() {
    std::string batch;
    for (; !out.empty(); out.pop_front()) batch += out.front();
    return batch;
  }

  swarm::ConnectionId id;
  std::shared_ptr<Wire> wire;
  std::shared_ptr<Session> session;
  PeerInfo peer;
  std::deque<std::string> out;                // frames waiting to be sent
  std::optional<std::uint32_t> upload;        // the piece Giver chose to send next
  std::uint64_t upload_left = 0;              // its bytes that have not been written
  bool has_upload_begun = false;
  bool is_writing = false;
  net::Event wake;                            // out or upload or closed changed
  std::set<std::uint32_t> landing;            // pieces that have been read, and wait for their verdict
  net::Event landed;
  bool closed = false;
  bool may_take = true;                       // pieces, by what it showed
  Digest name;                                // in the handshake
  std::string capability;                     // that it showed, if one was required
  bool is_outgoing = false;
  bool is_reusable = false;                   // the peer knows Release
  bool crosses_zones = false;
  std::shared_ptr<Drain> drain;               // once it is closed by a Release
  MonotonicTime active_at{};
  std::uint64_t bytes_from = 0;               // of good pieces
  std::uint64_t bytes_to = 0;
};

/// What one reader wants.
struct Demand {
  std::optional<std::uint32_t> position = std::nullopt;  // the piece that it reads
  std::optional<Bitfield> ranges = std::nullopt;         // their pieces; none: all from its position on
};

/// The most that any reader has asked for so far.
enum class Interest : std::uint8_t { kUnknown, kRanges, kWhole };

struct Session {
  Session(std::shared_ptr<Torrent> of, swarm::Swarm made) : torrent(std::move(of)), swarm(std::move(made)) {}

  const MetaInfo& metainfo() const { return torrent->metainfo(); }
  bool is_window() const { return torrent->window() > 0; }
  /// Without hashes, a range can be verified only with the whole blob.
  bool is_lazy() const { return interest == Interest::kRanges && is_hashed; }
  /// And a window not at all.
  bool trusts_only_nodes() const { return is_window() && !is_hashed; }

  std::shared_ptr<Torrent> torrent;
  const std::shared_ptr<Midstates> midstates = torrent->midstates();  // they come and go with the pieces
  swarm::Swarm swarm;
  std::string ns;
  Digest name;                                 // in handshakes and in the scheduler's table: TorrentInfo::swarm()
  Digest first_name;                           // which the store keeps using
  InfoHash infohash;                           // that it announces and dials with
  TorrentInfo info;                            // of a download, with all hashes that are known
  bool is_hashed = false;                      // constant
  bool began_growing = false;                  // so peers may know a final infohash that this host does not
  bool has_unproven_pieces = false;            // from agents or from the disk
  Bitfield unchecked;                          // pieces that the disk claims to have
  std::optional<LayerPlace> place;
  std::uint32_t queued_ahead = 0;              // requests of the earlier layers
  Interest interest = Interest::kUnknown;
  bool needs_plan = false;
  bool has_announced = false;
  bool is_discarded = false;
  std::string capability;                      // for givers to see; "": none
  MonotonicTime renew_at{};                    // from then on the tracker is asked for a fresh one
  std::map<swarm::ConnectionId, std::shared_ptr<Link>> links;
  net::Event changed;                          // a piece came, the whole was verified, or it failed
  std::optional<Error> failed;
  std::stop_source abandoned;                  // once it has failed; for other threads
  bool downloading = false;
  std::map<std::uint32_t, Demand> readers;     // handles that are alive, oldest first
  std::uint32_t next_reader = 0;
  std::uint32_t prefix = 0;                    // pieces [0, prefix) are here
  std::atomic<std::uint64_t> prefix_bytes{0};  // theirs; for the thread that hashes
  std::shared_ptr<net::Strand> writer;         // null where the torrent was whole when it was opened
  std::set<PeerId> contributors;               // agents whose pieces are in the file
  std::uint64_t bytes_from_origins = 0;
  std::uint64_t bytes_from_peers = 0;
  std::uint64_t bytes_given = 0;
  std::uint64_t range_bytes = 0;               // read from nodes, and not stored
  RangeRuns runs;
  std::optional<ByteRange> read_ahead;
  std::size_t failed_fetches = 0;              // of the HTTP fallback
  std::string announce_error;                  // of the last announce; "": it was answered
  TokenBucket egress;                          // of this torrent alone
  TokenBucket ingress;
  MonotonicTime progress_at{};                 // of a download
  std::atomic<MonotonicTime> moved_at{};       // bytes came or were hashed; readers look at it from their own loops
  std::atomic<bool> has_links{false};          // and at this
  MonotonicTime used_at{};
  MonotonicTime read_at{};                     // a reader left
  MonotonicTime given_at{};                    // a piece to a peer
};

}  // namespace kraken::p2p
