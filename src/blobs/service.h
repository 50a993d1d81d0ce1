#pragma once
// Blobs of the cluster, as a role sees them: uploads, the push, reads, and getting a blob to where it belongs
// (design §6; "life of a blob" in docs/design/architecture.md is the protocol). One per node.
//
// A push:   start_upload -> append.. -> commit. Nothing is renamed into blobs/ on any node before the digest's `Arrive` is
//           acknowledged; `commit` returns when a write quorum of stores has the bytes, synced, and `Commit` is in the log.
// A read:   the record says whether the blob exists (kNotFound only after a linearizable read) and which stores hold it;
//           what this node ought to have and lacks, or finds damaged, it fetches from another holder. kUnavailable: a
//           record, but no holder answers.
// A session lives on the node that made it and dies with it. Requests for another node's session are forwarded by the role
// (`session_owner`, forward.h), at most one hop.
//
// Threads: every method from any loop. Lifetime: the references given to the constructor outlive it; stop() before it goes.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"
#include "src/blobs/upkeep/evictable.h"
#include "src/blobs/reading/hash_feed.h"
#include "src/blobs/peers.h"
#include "src/core/digest.h"
#include "src/core/digest_name.h"
#include "src/core/metainfo.h"
#include "src/core/names.h"
#include "src/core/store_id.h"
#include "src/net/loop.h"
#include "src/net/task.h"
#include "src/ring/current.h"
#include "storage/blob/store.h"

namespace kraken::backend {
class Backends;
}
namespace kraken::metadata {
class Client;
namespace state {
struct BlobRow;
struct Task;
}  // namespace state
}  // namespace kraken::metadata

namespace kraken::blobs {

/// The other owners of a smaller blob get it only when it is whole: a second round trip would cost more than the overlap saves.
inline constexpr std::uint64_t kFollowBytesMin = 1 << 20;

/// Accounts for a client's upload, from its first bytes until it is destroyed.
class UploadMeter {
 public:
  virtual ~UploadMeter() = default;
  /// The upload will have at least so many bytes. kDenied ends it.
  virtual net::Task<> grow(std::uint64_t bytes) = 0;
  virtual void stored(const Digest& digest) = 0;
};

struct Options {
  std::string self;                                // this node's label
  std::size_t max_replica = 3;
  PieceLengths piece_lengths;
  std::vector<PieceLengths> earlier_piece_lengths;  // entry i replaces them while the cluster version is i + 1
  std::uint32_t uploads_max = 512;                 // sessions with bytes at a time
  Duration upload_moves = std::chrono::minutes(1);  // one that was written to within this gives its place to no other
  Duration upload_ttl = std::chrono::hours(6);     // a session, or staged bytes, that nobody touched for this long go
  Duration have_timeout = std::chrono::seconds(2);  // for a holder to say that it has a file
  Duration place_grace = std::chrono::milliseconds(500);  // at least, for the owners beyond the write quorum
  Duration place_patience = std::chrono::seconds(3);  // how long nodes that nobody reaches are asked again, while too few took it
  Duration fetch_wait = std::chrono::seconds(20);  // how long one call waits for a fetch; beyond: kPending
  std::uint32_t ingest_threads = 2;                // hashing and writing of what comes in
  std::uint32_t ingest_queue = 4096;
  std::size_t buffer_bytes = 512u << 10;           // a span; a body that comes in has up to four such buffers of its own
  std::size_t metainfo_cache_bytes = 16u << 20;
  const backend::Backends* backends = nullptr;     // outlives the service; null: there are none
  std::uint32_t write_backs_max = 8;               // of this node at a time
  std::uint64_t short_of_space_bytes = 1u << 30;   // with less than this above the reserve, space is short
  std::function<bool(const std::string& label)> responds = [](const std::string&) { return true; };  // as of the last second
  std::function<bool()> all_nodes_upgraded = [] { return false; };                                     // the same
  std::function<std::shared_ptr<UploadMeter>(UploadId, Repository, std::string user)> meter = {};
};

struct Stat {
  std::uint64_t bytes = 0;
};

/// The next bytes of a Source: `bytes` of them, from `offset` in the file `fd`, or, where fd is -1, at the start of the
/// buffer that was passed. bytes == 0: the end.
struct Slice {
  int fd = -1;  // the source's; open until it goes
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
};

/// A blob, or a range of one, open for reading. One owner, one call at a time; outlived by the service.
class Source {
 public:
  virtual ~Source() = default;
  std::uint64_t blob_bytes = 0;  // of the whole blob
  std::uint64_t offset = 0;      // [offset, offset + length) is what can be read
  std::uint64_t length = 0;
  bool is_growing = false;       // its bytes are still arriving at the cluster
  /// In order from `offset`. Whatever it gives was checked against its piece sums. Damage or a holder that goes is made good
  /// from another holder while there is one; an error means that the rest cannot be had.
  virtual net::Task<Slice> next(std::span<char> buffer) = 0;
};

/// This node as a downloader in the swarm of a growing blob. One call at a time.
class SwarmReader {
 public:
  virtual ~SwarmReader() = default;
  virtual const MetaInfo& metainfo() const = 0;
  /// Downloads into this file, in any order. Call it before the two below.
  virtual net::Task<void> start(int fd) = 0;
  /// In order. 0 at the end; kDeadlineExceeded if nothing arrives within `timeout`.
  virtual net::Task<std::size_t> read(std::uint64_t offset, std::span<char> into, Duration timeout) = 0;
  /// Disconnects at once, so that this node can become the swarm's source. Nothing is written afterwards.
  virtual net::Task<void> leave() = 0;
};
using JoinSwarm = std::function<net::Task<std::unique_ptr<SwarmReader>>(std::string name, Digest digest)>;

/// A blob that a read has found: parts of it can be opened without another read.
struct Known {
  Digest digest;
  std::uint64_t bytes = 0;
  std::shared_ptr<const metadata::state::BlobRow> record;
};

/// What `start_upload` may know beforehand.
struct UploadHints {
  std::optional<Digest> digest;        // bytes go to the other owners while they arrive
  std::optional<std::uint64_t> bytes;  // refused at once where they cannot fit
  blob::Reserve reserve = blob::Reserve::kKept;
  std::optional<Repository> repository = std::nullopt;  // that the push is for, and that has the blob from then on; none: all have
  bool is_kept = false;                // also where no manifest will name it; so is what is for no repository
  bool sha512 = false;                 // it will be committed by its SHA-512: hashed while it comes
  std::optional<std::uint64_t> piece_length = std::nullopt;  // of a restored blob, to keep its infohash
  enum class Origin : std::uint8_t { kPush, kBackend, kSwarm };
  Origin origin = Origin::kPush;
  std::string user = {};  // whose share of the upload slots a push takes
  bool is_metered = false;
};

/// Where there is room for what is uploaded to this node.
enum class Room : std::uint8_t {
  kHere,
  kElsewhere,  // this disk is below the reserve, another node's is not: uploads go there
  kNowhere,    // uploads are refused
};

/// What to do with bytes that were received before.
enum class Resent : std::uint8_t { kRefuse, kSkip };

/// What becomes of files that no record names.
enum class Orphans : std::uint8_t {
  kStay,    // whose they are cannot be told
  kGo,      // unlinked
  kReturn,  // pushed again: a quorum was lost for good, and maybe their records with it
};

/// What `scrub` found and did about one digest.
enum class Scrubbed : std::uint8_t {
  kGood,      // file and record agree
  kOrphan,    // a file without a record: unlinked
  kLeft,      // a file that a live record does not name, and every owner has: left and unlinked
  kEntered,   // such a file on an owner, or the only copy there is: checked and entered
  kWaits,     // such a file; not every owner has the blob yet, or its push still goes on; or an orphan that may not go
  kMissing,   // the record named this store, and the file was missing or of another size: the record names it no more
  kSuspect,   // the same, and nobody else has it: marked
  kReturned,  // a file without a record: pushed again, so that it has one
};
std::string_view name(Scrubbed scrubbed);

class Service {
 public:
  /// `ring`: its labels are what `peers` is asked for; each call works with the one it finds when it begins.
  Service(Options options, const ring::CurrentRing& ring, blob::Store& store, metadata::Client& metadata, Peers& peers,
          net::Loops& loops);
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;
  /// Sessions end, transfers are cancelled and joined. Not on a loop. REQUIRES: no other method runs or will.
  void stop();

  // Uploads.

  /// A session takes its place, and disk, with its first bytes. Where there is none left, the one that was idle for the longest
  /// gives way; kOverloaded, here and from `append`, while all of them move. kDiskFull. kTooLarge where `bytes` makes too many
  /// pieces.
  net::Task<UploadId> start_upload(UploadHints hints);
  /// Appends until the body ends, or exactly `length` bytes where given: fewer are kInvalidArgument, what follows them is not
  /// read. `offset`, where given, must be where the session stands; with kSkip it may lie below, then what came before is
  /// read and dropped (the digest of the whole decides in the end). Else kRangeNotSatisfiable, as during the commit. kNotFound:
  /// no such session here. Waits for another request that is writing to it; kConflict after two minutes. Returns the bytes now
  /// there; those that arrived before a failure of the body may count. A body that failed may come again from its beginning:
  /// without `offset` it is taken for that.
  net::Task<std::uint64_t> append(UploadId id, std::optional<std::uint64_t> offset, std::optional<std::uint64_t> length,
                                  BodyReader body, Resent resent = Resent::kRefuse);
  /// Bytes received so far; kNotFound. Whoever is told goes on from there.
  Result<std::uint64_t> upload_bytes(const UploadId& id) const;
  /// kNotFound where there is none. kConflict: it is being stored.
  net::Task<void> cancel_upload(UploadId id);
  /// The same for the body of a request that will commit `digest`. Such a request may come again, after an answer that got
  /// lost or an error that may pass: what it brought before is read and dropped.
  net::Task<void> append_last(UploadId id, DigestName digest, std::optional<std::uint64_t> offset, std::optional<std::uint64_t> length,
                              BodyReader body);
  /// The push. The session is gone afterwards unless the error is one that may pass (then it may be repeated).
  /// kDigestMismatch, kTooLarge, kDiskFull (too few stores have room), kUnavailable (too few answer), kOutcomeUnknown.
  /// True: the blob was live already and a write quorum of its holders answered; the bytes were dropped.
  /// Asked again for the same digest while it stores, or after success, it answers the same, unless the blob has been deleted
  /// since: kNotFound. kConflict: it is being stored as another one.
  /// By a SHA-512 the bytes are stored under their SHA-256 all the same, and known by both (src/metadata/aliases.h).
  net::Task<bool> commit(UploadId id, DigestName digest);
  /// False: it was begun here for another repository.
  bool is_upload_of(const Repository& repository, const UploadId& id) const;
  /// The label of the ring's node that made the id, which may be this one; nullopt: nobody's.
  std::optional<std::string> session_owner(const UploadId& id) const;
  /// Those with bytes.
  std::size_t sessions() const;
  /// The label of another node that takes uploads, for a node whose disk is full. kDiskFull: none does.
  net::Task<std::string> room_elsewhere();
  /// As of the last two seconds.
  Room room() const;
  /// Why the disk cannot be written, which counts as having no room. Empty if it can.
  std::string disk_failure() const;

  // Reads.

  /// Whether a repository reads only what it has; else all that the cluster has, but for what it has deleted.
  bool members_only() const;
  /// Before a blob's metainfo, or anything else of it, is given to who asks in the name of a repository. kNotFound: the repository does not
  /// have it, and its backend does not say that it has. False: nobody here has it, so it may come from the backend. True for all blobs without
  /// members_only().
  net::Task<bool> admit(std::string name, Digest digest);
  /// The same, of a blob that the repository was found not to have. It has from now on what its backend says is its own.
  net::Task<bool> claim(Repository repository, Digest digest);
  /// Some of the repositories that have it.
  net::Task<std::vector<Repository>> members(Digest digest);
  /// A linearizable read. `renew`: for HEAD, whose 200 holds for a grace: a condemned record lives again. `in`: as a reader of that
  /// repository finds it, which may have deleted the blob, or never had it.
  net::Task<Stat> stat(Digest digest, bool renew, std::optional<Repository> in = std::nullopt);
  /// The repository takes it, without a byte. False: there is nothing to take, or `from` has deleted it.
  net::Task<bool> mount(Repository repository, Digest digest, std::optional<Repository> from);
  /// The record exists (and lives again if it was condemned) and a write quorum of its holders answers that it has the file:
  /// an upload would be needless. `in`: as for `stat`.
  net::Task<bool> present(Digest digest, std::optional<Repository> in = std::nullopt);
  /// As `open` finds it.
  net::Task<Known> find(Digest digest, std::optional<Repository> in);
  /// The same, but a replica's word that it is there will do: no round through the leader, and it may just have been deleted.
  net::Task<Known> find_stale(Digest digest, std::optional<Repository> in);
  net::Task<std::unique_ptr<Source>> open_known(Known known, std::uint64_t offset, std::optional<std::uint64_t> length);
  /// [offset, offset + length), the whole blob by default; kRangeNotSatisfiable where it is not inside. `in`: as for `stat`.
  net::Task<std::unique_ptr<Source>> open(Digest digest, std::uint64_t offset = 0, std::optional<std::uint64_t> length = std::nullopt,
                                          std::optional<Repository> in = std::nullopt);
  /// Only this node's file. kNotFound: none, or its first bytes are damaged.
  net::Task<std::unique_ptr<Source>> open_local(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length);
  /// Cached, as it never changes.
  net::Task<std::shared_ptr<const MetaInfo>> metainfo(Digest digest);
  net::Task<std::shared_ptr<const std::string>> metainfo_json(Digest digest);

  // The swarm.

  /// False until every node runs a release that does; `describe` must not be called before.
  bool shares_growing_blobs() const;
  /// A blob as a reader of that namespace may have it: stored, in a backend, which starts its fetch, or being pushed. Without hashes only if
  /// no holder responds. kPending: its size is not known yet. kUnavailable: trouble of the nodes; any other error is final for the transfer.
  net::Task<TorrentInfo> describe(std::string name, Digest digest, HashQuery query);
  /// With its hashes if they can be had at once. Never fetches.
  net::Task<TorrentInfo> describe_stored(Known known);
  /// The nodes in the swarm of a growing blob, its source first.
  std::vector<std::string> swarm_nodes(const TorrentInfo& growing) const;
  /// Null: this node is not the source of that swarm.
  std::shared_ptr<GrowingBlob> growing(const Digest& swarm) const;
  /// REQUIRES: before the first request. Usable until stop().
  void set_swarm(JoinSwarm join);

  // Placement.

  /// The owners' labels, best first, whoever is up.
  std::vector<std::string> owners(const Digest& digest) const;
  std::shared_ptr<const ring::Ring> ring() const;
  std::size_t max_replica() const;
  /// This node's label.
  const std::string& self() const;
  /// Makes this store a holder that has the file: fetched where it is missing, then entered where the record lacks it.
  /// kNotFound: no record. kPending: it takes longer than `fetch_wait`, and goes on.
  net::Task<void> ensure_local(Digest digest);
  /// This node's file failed a check: it is set aside and fetched again, in the background.
  void damaged(const Digest& digest);
  /// kConflict: it has references or marks. kNotFound. Holders are told.
  net::Task<void> remove(Digest digest);
  /// The repository has it no more. kConflict: a manifest of the repository needs it. kNotFound: it had none.
  net::Task<void> remove_from(Repository repository, Digest digest);
  /// Tasks of kind kCollect, kReleasedMax at most; each may be its blob's end. Holders are told. One that fails stops no other.
  net::Task<void> collect(std::vector<metadata::state::Task> tasks, std::optional<Duration> grace = {});
  /// The total time that pushes have spent storing blobs on this node, for work that yields to them. It stands still while
  /// space is short.
  Duration push_load() const;
  /// This store is no owner in the ring (of this epoch or a later one): leaves the record and unlinks, once every owner has
  /// said that it has the file. kConflict: it is an owner. kUnavailable: not every owner has it, or this node has not
  /// adopted that ring. kNotFound: there is nothing to let go of. After any error the file is still there.
  net::Task<void> let_go_here(Digest digest, std::uint64_t epoch);
  /// This node's copy leaves the disk; its bytes. kConflict: no durable backend has the blob, or shows it now.
  net::Task<std::uint64_t> evict(Digest digest, Evictable what = {});
  /// Evicts blobs until an upload of so many bytes fits. Called before an upload is refused; usable until stop().
  using Reclaimer = std::function<net::Task<void>(std::uint64_t bytes, blob::Reserve reserve, Evictable what)>;
  /// REQUIRES: at most once.
  void set_reclaimer(Reclaimer reclaimer);
  /// Whether blobs leave for want of room (evictor.h): then repair gives this node no copy of what a durable backend has.
  bool evicts() const;
  void set_evicts(bool evicts);
  /// Compares this store's file with the record, both read under the digest's lock, and puts right what is safe.
  net::Task<Scrubbed> scrub(Digest digest, Orphans orphans = Orphans::kGo);
  /// Sets this node's file aside and then acts as `ensure_local`. `is_same_file` runs under the digest's lock, and may block.
  net::Task<void> replace_corrupt(Digest digest, std::function<bool()> is_same_file);
  /// What a copy task has to do.
  struct Placement {
    bool exists = true;                // false: no record
    std::vector<std::string> missing;  // owners that no holder's label names
    std::size_t holders = 0;
  };
  net::Task<Placement> placement(Digest digest);
  Peers& peers();

  // Backends.

  /// The blob into the backend of this name, from one of its holders, and into its record that it is there. kPending: it takes longer, and
  /// goes on. kOverloaded: later. kNotFound: no record.
  net::Task<void> write_back(Digest digest, std::string place);
  /// Adds a durable task that writes the blob to this namespace's backend, for a blob that no manifest may ever reference.
  net::Task<void> plan_write_back(std::string name, Digest digest);
  /// HEAD: `stat`, or else the size in the repository's backend. kNotFound also if a push could not rely on that copy,
  /// or the backend does not answer within two seconds.
  net::Task<Stat> stat_anywhere(Repository repository, Digest digest);
  /// `refresh`, waiting until the blob is on the nodes.
  net::Task<void> restore(std::string name, Digest digest);
  /// Messages about blobs whose only copy a backend has lost.
  std::vector<std::string> losses() const;
  /// Whether a backend keeps blobs of this namespace. Here and below, the empty name stands for every repository that uses
  /// the blob.
  bool is_backed(std::string_view name) const;
  /// Whether some backend has the blob, as this node's replica knows it.
  net::Task<bool> is_kept_elsewhere(Digest digest);
  /// Whether no node has it, while a backend may.
  net::Task<bool> is_only_elsewhere(Digest digest);
  /// A blob that the cluster lacks, from the backend of this namespace; one node gets it for all who ask. kNotFound: it is not there either.
  /// kPending: not within `patience` (or `fetch_wait`), and it goes on. What the backend fails with is kDeadlineExceeded, with its reason.
  net::Task<void> refresh(std::string name, Digest digest, Duration patience);

  /// The same for a reader who takes it as it comes. Of this source the last bytes alone say that all of them are right: an error instead of
  /// its end means that some are not, or are missing. kPending: it cannot be read before it is whole. kUnsupported: the owners are of an older
  /// release.
  net::Task<std::unique_ptr<Source>> open_coming(std::string name, Digest digest, std::uint64_t offset,
                                                 std::optional<std::uint64_t> length);
  /// Such a source of what a client is pushing to that repository on this node. kNotFound: nobody is, or has said that it is this blob. kPending:
  /// its size is not known.
  Result<std::unique_ptr<Source>> open_arriving(const Repository& repository, const Digest& digest);

  // The other node's side of Peers.

  net::Task<void> write_back_here(Digest digest, std::string place);
  net::Task<void> refresh_here(std::string name, Digest digest, Duration patience);
  net::Task<std::unique_ptr<Source>> open_coming_here(std::string name, Digest digest, std::uint64_t offset,
                                                      std::optional<std::uint64_t> length);

  net::Task<TorrentInfo> describe_here(HashRequest request);
  net::Task<void> copy_here(std::string name, Digest digest, std::string transfer);
  StoreId store_id() const;
  net::Task<bool> has_room_here();
  net::Task<Held> have_here(Digest digest);
  net::Task<void> stage_here(std::string transfer, std::optional<Digest> digest, std::optional<std::uint64_t> bytes, BodyReader body,
                             Framing framing = Framing::kPlain, blob::Reserve reserve = blob::Reserve::kKept);
  net::Task<StoreId> place_here(std::string transfer, Digest digest);
  net::Task<void> discard_here(std::string transfer);
  net::Task<void> release_here(std::vector<Digest> digests);

  class Impl;  // src/blobs/impl.h, private to this folder

 private:
  std::shared_ptr<Impl> impl_;
};

}  // namespace kraken::blobs
