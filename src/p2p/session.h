#pragma once
// Session: one torrent while it is in memory. Its methods are its transitions, and each reports to the agenda.
// Internal to src/p2p. Threads: the scheduler's loop, except where noted.

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "src/base/token_bucket.h"
#include "src/net/event.h"
#include "src/net/strand.h"
#include "src/p2p/agenda.h"
#include "src/p2p/options.h"
#include "src/p2p/piece_store.h"
#include "src/p2p/protocol.h"
#include "src/p2p/range_runs.h"
#include "src/p2p/swarm/swarm.h"

namespace kraken::p2p {

struct Link;
using LinkPtr = std::shared_ptr<Link>;
using SessionPtr = std::shared_ptr<Session>;

/// What one reader wants.
struct Demand {
  std::optional<std::uint32_t> position = std::nullopt;  // the piece that it reads
  std::optional<Bitfield> ranges = std::nullopt;         // their pieces; none: all from its position on
};

/// The most that any reader has asked for so far.
enum class Interest : std::uint8_t { kUnknown, kRanges, kWhole };

/// Written by the readers (download.cc) and the planner.
struct Readers {
  std::map<std::uint32_t, Demand> demands;  // of the handles that are alive, oldest first
  std::uint32_t next_id = 0;
  Interest interest = Interest::kUnknown;
  bool needs_plan = false;
  RangeRuns runs;
  std::optional<ByteRange> read_ahead;
  MonotonicTime left_at{};
};

/// What remains to be proven.
struct Verification {
  Bitfield unchecked;                // pieces that the disk claims to have
  bool has_unproven_pieces = false;  // from agents or from the disk
  std::set<PeerId> contributors;     // agents whose pieces are in the file
};

/// What the tracker has said.
struct Announces {
  bool has_announced = false;
  std::string error;         // of the last one; "": it was answered
  std::string capability;    // for givers to see; "": none
  MonotonicTime renew_at{};  // from then on the tracker is asked for a fresh one
};

/// Of this torrent alone.
struct Traffic {
  TokenBucket egress;
  TokenBucket ingress;
  std::uint64_t bytes_from_origins = 0;
  std::uint64_t bytes_from_peers = 0;
  std::uint64_t bytes_given = 0;
  std::uint64_t range_bytes = 0;   // read from nodes, and not stored
  std::size_t failed_fetches = 0;  // of the HTTP fallback
  MonotonicTime given_at{};        // a piece to a peer
};

class Session : public std::enable_shared_from_this<Session> {
 public:
  struct Purpose {
    std::string ns;
    Digest name;
    bool download = false;  // else it is for a peer
    std::optional<TorrentInfo> info = std::nullopt;
    std::optional<LayerPlace> place = std::nullopt;
  };
  Session(std::shared_ptr<Torrent> torrent, Purpose purpose, const SchedulerOptions& options, net::FilePool& pool,
          std::shared_ptr<Agenda> agenda);

  // --- transitions
  /// `suspects` have sent wrong bytes for this blob. Nothing is requested before the first plan.
  void open(const std::set<PeerId>& suspects);
  void link_added(swarm::ConnectionId id, LinkPtr link);
  void link_removed(swarm::ConnectionId id);
  /// Part of a payload has come.
  void bytes_arrived(swarm::ConnectionId id);
  /// They are verified and on disk.
  void pieces_arrived(const PeerInfo& from, swarm::ConnectionId id, PieceRun run);
  void fetch_ended(std::uint32_t piece, bool succeeded);
  /// The first of the unchecked pieces was read back.
  void piece_checked(bool is_good);
  /// Adds a tracker's update of a growing blob. True: another node has become its source.
  Result<bool> extend(TorrentInfo update);
  /// The source is gone, but the last hash has proved the others.
  void stop_growing() { info_.growth.reset(); }
  void rename(const Digest& name);
  void announced(std::string error);
  void reader_left(std::uint32_t reader);
  /// The whole blob has matched its digest.
  void verified();
  void fail(Error error);
  /// Like `fail`, and readers get none of its pieces any more.
  void discard(Error error);
  /// Like `fail`, but it does not count as a failed download.
  void close(Error reason);
  /// Its file is being removed, and keeps its disk space until the session ends.
  void release() { is_released_ = true; }
  void retune(const Tuning& tuning);
  void note_use();
  /// It lacks nothing that is wanted, so the time until now is no standstill.
  void note_satisfied();
  /// Bytes were hashed, or the source has confirmed that it waits too. Any thread.
  void note_movement();
  /// For the swarm's other inputs. The driver then carries out what it has decided.
  swarm::Swarm& steer();

  // --- for the driver
  struct Report {
    bool has_opened = false;
    bool has_ended = false;
    std::vector<swarm::Action> actions;
  };
  /// What has happened since the last call.
  Report take_report();

  // --- constant, for any thread
  const std::shared_ptr<Torrent>& torrent() const { return torrent_; }
  const MetaInfo& metainfo() const { return torrent_->metainfo(); }
  /// They come and go with the pieces.
  const std::shared_ptr<Midstates>& midstates() const { return midstates_; }
  const std::string& ns() const { return ns_; }
  /// The name that the store keeps using.
  const Digest& first_name() const { return first_name_; }
  const std::optional<LayerPlace>& place() const { return place_; }
  bool is_hashed() const { return is_hashed_; }
  bool is_window() const { return torrent_->window() > 0; }
  /// Without hashes, a window cannot be verified.
  bool trusts_only_nodes() const { return is_window() && !is_hashed_; }
  /// So peers may know a final infohash that this host does not.
  bool began_growing() const { return began_growing_; }
  /// Null unless it was opened for a download.
  const std::shared_ptr<net::Strand>& writer() const { return writer_; }

  // --- for any thread
  std::stop_token abandoned() const { return abandoned_.get_token(); }
  std::uint64_t prefix_bytes() const { return prefix_bytes_; }
  MonotonicTime moved_at() const { return moved_at_.load(std::memory_order_relaxed); }
  std::uint64_t bytes_at_source() const { return bytes_at_source_; }
  bool has_links() const { return has_links_.load(std::memory_order_relaxed); }

  const swarm::Swarm& swarm() const { return swarm_; }
  const std::map<swarm::ConnectionId, LinkPtr>& links() const { return links_; }
  /// In handshakes and in the scheduler's table: TorrentInfo::swarm().
  const Digest& name() const { return name_; }
  /// That it announces and dials with.
  const InfoHash& infohash() const { return infohash_; }
  /// Of a hashed download, with all hashes that are known.
  const TorrentInfo& info() const { return info_; }
  bool is_download() const { return is_download_; }
  bool is_downloading() const { return is_download_ && !swarm_.is_verified(); }
  /// Without hashes, a range can be verified only with the whole blob.
  bool is_lazy() const { return readers.interest == Interest::kRanges && is_hashed_; }
  const std::optional<Error>& failure() const { return failure_; }
  bool is_discarded() const { return is_discarded_; }
  bool is_released() const { return is_released_; }
  /// The pieces before this one are here.
  std::uint32_t prefix() const { return prefix_; }
  MonotonicTime progress_at() const { return progress_at_; }
  MonotonicTime used_at() const { return used_at_; }
  /// Until the next transition that a reader may wait for. kDeadlineExceeded, kCancelled.
  net::Task<void> wait_for_change(Duration timeout) { return changed_.wait(changed_.version(), timeout); }

  Readers readers;
  Verification verification;
  Announces announces;
  Traffic traffic;

 private:
  void note_growth();
  void report();
  void note_progress();

  const std::shared_ptr<Agenda> agenda_;
  const std::shared_ptr<Torrent> torrent_;
  const std::shared_ptr<Midstates> midstates_ = torrent_->midstates();
  const std::string ns_;
  const Digest first_name_;
  const std::optional<LayerPlace> place_;
  bool is_download_;
  const bool is_hashed_;
  TorrentInfo info_;
  const bool began_growing_ = info_.growth || torrent_->is_source();
  const std::shared_ptr<net::Strand> writer_;
  swarm::Swarm swarm_;
  Digest name_ = first_name_;
  InfoHash infohash_ = info_.growth ? info_.infohash() : torrent_->infohash();
  std::map<swarm::ConnectionId, LinkPtr> links_;
  net::Event changed_;
  std::optional<Error> failure_;
  std::stop_source abandoned_;
  bool is_discarded_ = false;
  bool is_released_ = false;
  bool is_listed_ = false;
  Report report_;
  std::uint32_t prefix_ = 0;
  std::atomic<std::uint64_t> prefix_bytes_{0};
  std::atomic<std::uint64_t> bytes_at_source_{0};
  std::atomic<MonotonicTime> moved_at_{};
  std::atomic<bool> has_links_{false};
  MonotonicTime progress_at_{};
  MonotonicTime used_at_{};
};

}  // namespace kraken::p2p
