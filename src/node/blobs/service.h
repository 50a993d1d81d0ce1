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
// (`session_owner`, src/node/peers/relay.h), at most one hop.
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
#include "src/net/workers.h"
#include "src/node/blobs/peers.h"
#include "src/core/digest.h"
#include "src/core/digest_name.h"
#include "src/core/metainfo.h"
#include "src/core/names.h"
#include "src/core/store_id.h"
#include "src/net/loop.h"
#include "src/net/task.h"
#include "src/core/ring/current.h"
#include "storage/blob/store.h"

namespace kraken::backend {
class Backends;
}
namespace kraken::metadata {
class Client;
}  // namespace kraken::metadata

namespace kraken::blobs {

/// The other owners of a smaller blob get it only when it is whole: a second round trip would cost more than the overlap saves.
inline constexpr std::uint64_t kFollowBytesMin = 1 << 20;

/// Accounts for a client's upload, from its first bytes until it is destroyed.
class UploadMeter {
 public:
  virtual ~UploadMeter() = default;
  /// The upload will have at least so many bytes, which end with `last`. kDenied ends it.
  virtual net::Task<> grow(std::uint64_t bytes, std::string_view last) = 0;
  virtual void stored() = 0;
};

struct Options {
  std::string self;                                // this node's label
  std::size_t max_replica = 3;
  PieceLengths piece_lengths;
  std::uint32_t uploads_max = 512;                 // sessions with bytes at a time
  Duration upload_moves = std::chrono::minutes(1);  // one that was written to within this gives its place to no other
  Duration upload_ttl = std::chrono::hours(6);     // a session that nobody touched for this long goes
  Duration have_timeout = std::chrono::seconds(2);  // for a holder to say that it has a file
  Duration place_grace = std::chrono::milliseconds(500);  // at least, for the owners beyond the write quorum
  Duration place_patience = std::chrono::seconds(3);  // how long nodes that nobody reaches are asked again, while too few took it
  Duration fetch_wait = std::chrono::seconds(20);  // how long one call waits for a fetch; beyond: kPending
  std::size_t threads = 4;                         // that hash and write what comes in; as many again do other file work
  std::uint32_t ingest_queue = 4096;
  std::size_t buffer_bytes = 512u << 10;           // a span; a body that comes in has up to four such buffers of its own
  const backend::Backends* backends = nullptr;     // outlives the service; null: there are none
  std::uint32_t write_backs_max = 8;               // of this node at a time
  std::uint64_t short_of_space_bytes = 1u << 30;   // with less than this above the reserve, space is short
  std::function<bool(const std::string& label)> responds = [](const std::string&) { return true; };  // as of the last second
  std::function<std::shared_ptr<UploadMeter>(UploadId, Repository, std::string user)> meter = {};

  /// A reload can turn it true.
  bool has_backends() const;
};

/// This node as a downloader in the swarm of a growing blob. One call at a time.
class SwarmReader {
 public:
  virtual ~SwarmReader() = default;
  virtual const MetaInfo& metainfo() const = 0;
  /// Downloads into the upload's file and midstate log, in any order. Call it before the two below.
  virtual net::Task<void> start(std::shared_ptr<blob::Upload> into) = 0;
  /// The pieces that follow those of the last call, at least one. kDeadlineExceeded if none arrives within `timeout`.
  virtual net::Task<blob::VerifiedPieces> next(Duration timeout) = 0;
  /// Disconnects at once, so that this node can become the swarm's source. Nothing is written afterwards.
  virtual net::Task<void> leave() = 0;
};
using JoinSwarm = std::function<net::Task<std::unique_ptr<SwarmReader>>(std::string name, Digest digest)>;
/// Has the seeder close the files of these blobs, once no peer is reading them.
using StopSeeding = std::function<net::Task<void>(std::vector<Digest> digests)>;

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

class BackendCache;
class Collector;
class Describer;
class Disk;
class PieceHashes;
class Placement;
class Reader;
class ReplicaReader;
class Replicas;
class SwarmCopies;
class Uploads;

/// Owns the components. Include the header of each one that you use.
class Service {
  class Impl;
  const std::shared_ptr<Impl> impl_;

 public:
  /// `ring`: its labels are what `other_nodes` is asked for; each call works with the one it finds when it begins.
  Service(Options options, const ring::CurrentRing& ring, blob::Store& store, metadata::Client& metadata, Peers& other_nodes,
          net::Loops& loops);
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;
  /// REQUIRES: the scope stops before this service.
  void add_workers(net::WorkerScope& scope);
  /// Sessions end, transfers are cancelled and joined. Not on a loop. REQUIRES: no other method runs or will.
  void stop();

  /// REQUIRES: before the first request. Usable until stop().
  void set_swarm(JoinSwarm join, StopSeeding stop_seeding);

  /// This node's label.
  const std::string& self() const;
  StoreId store_id() const;
  std::shared_ptr<const ring::Ring> ring() const;
  std::size_t max_replica() const;
  /// Whether a repository reads only what it has; else all that the cluster has, but for what it has deleted.
  bool members_only() const;

  Peers& peers;
  Disk& disk;
  Replicas& replicas;
  Uploads& uploads;
  ReplicaReader& stored;
  PieceHashes& hashes;
  SwarmCopies& copies;
  Placement& placement;
  BackendCache& cache;
  Reader& reader;
  Describer& describer;
  Collector& collector;
};

}  // namespace kraken::blobs
