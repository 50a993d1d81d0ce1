#pragma once
// The nodes' disks as a cache of the backends: write-back and fetching (backed.cc, backend_fetch.cc,
// growing.cc), eviction (evict.cc) and membership (members.cc). Threads: any loop.

#include <map>
#include <mutex>

#include "src/base/problems.h"
#include "src/base/ttl_cache.h"
#include "src/node/blobs/backends/fetch_log.h"
#include "src/node/blobs/backends/turns.h"
#include "src/node/blobs/reading/piece_hashes.h"
#include "src/node/blobs/reading/replica_reader.h"
#include "src/node/blobs/receiving/swarm_copies.h"
#include "src/node/blobs/upkeep/evictable.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {

/// The longest and the shortest time that a reader waits for a blob to be fetched.
inline constexpr Duration kRefreshMax = std::chrono::minutes(15);
inline constexpr Duration kRefreshMin = std::chrono::milliseconds(60);

class BackendCache : public Component {
 public:
  BackendCache(Resources& resources, Replicas& replicas, Uploads& uploads, ReplicaReader& reader, PieceHashes& hashes,
               SwarmCopies& copies)
      : Component(resources),
        replicas_(replicas),
        uploads_(uploads),
        reader_(reader),
        hashes_(hashes),
        copies_(copies) {}

  /// The blob into the backend of this name, from one of its holders, and into its record that it is there. kPending:
  /// it takes longer, and goes on. kOverloaded: later. kNotFound: no record.
  net::Task<void> write_back(Digest digest, std::string place);
  net::Task<void> write_back_here(Digest digest, std::string place);
  /// A blob that the cluster lacks, from the backend of this namespace; one node gets it for all who ask. kNotFound: it
  /// is not there either. kPending: not within `patience` (or `fetch_wait`), and it goes on. What the backend fails
  /// with is kDeadlineExceeded, with its reason, unless it `is_withheld`.
  net::Task<void> refresh(std::string name, Digest digest, Duration patience);
  net::Task<void> refresh_here(std::string name, Digest digest, Duration patience);
  /// Fetches a manifest that the cluster lacks from its upstream registry. It does so on this node, which may have got
  /// the bytes with the tag. Fails only if no other node would succeed, so a read should follow.
  net::Task<void> fetch_manifest(Repository repository, Digest digest);
  /// `refresh`, repeated for as long as `patience`.
  net::Task<void> await_refresh(std::string name, Digest digest, Duration patience);
  /// `refresh`, waiting until the blob is on the nodes.
  net::Task<void> restore(std::string name, Digest digest);
  /// `refresh` for a reader who takes the bytes as they come. kPending: they cannot be read before the blob is whole.
  net::Task<content::SourcePtr> open_coming(std::string name, Digest digest, std::uint64_t offset,
                                            std::optional<std::uint64_t> length);
  net::Task<content::SourcePtr> open_coming_here(std::string name, Digest digest, std::uint64_t offset,
                                                 std::optional<std::uint64_t> length);
  /// For HEAD: the size in the record, or else in the repository's backend. kNotFound also if a push could not rely on
  /// that copy, or the backend does not answer within two seconds.
  net::Task<std::uint64_t> stat_anywhere(Repository repository, Digest digest);
  /// Gives the repository a blob that its backend has. False: no node has it, so it may come from there. kNotFound.
  net::Task<bool> claim(Repository repository, Digest digest);
  /// Adds a durable task that writes the blob to this namespace's backend, for a blob that no manifest may ever
  /// reference.
  net::Task<void> plan_write_back(std::string name, Digest digest);
  /// Whether a backend keeps blobs of this namespace. Here and above, the empty name stands for every repository that
  /// uses the blob.
  bool is_backed(std::string_view name) const {
    return name.empty() ? options_.has_backends() : place_of(name) != nullptr;
  }
  /// Whether no node has it, while a backend may.
  net::Task<bool> is_only_elsewhere(Digest digest);
  /// This node's copy leaves the disk; its bytes. kConflict: no durable backend has the blob, or shows it now.
  net::Task<std::uint64_t> evict(Digest digest, Evictable what = {});
  /// kConflict: the fetch has stored the blob.
  net::Task<TorrentInfo> describe_fetch(HashRequest request);
  /// Forgets the losses that a push or a delete has since resolved.
  net::Task<void> check_losses();

  const FetchLog& fetches() const { return fetches_; }
  /// The turns of these nodes at a fetch for this namespace.
  Turns turns_of(std::vector<std::string> labels, std::string_view name);
  /// The backend of this namespace's blobs, or null.
  const backend::Place* place_of(std::string_view name) const {
    return options_.backends == nullptr ? nullptr : options_.backends->for_blobs(name);
  }

 private:
  struct Location {
    const backend::Place* place = nullptr;
    std::string name;  // the namespace; empty where the blob's record lists the place
  };
  struct Fetch {
    std::string name;  // that it was asked for in
    Location from;
    std::string key;
    Digest digest;
    bool has_record = false;
    std::shared_ptr<Run> run;
    std::shared_ptr<Session> session = nullptr;
    std::unique_ptr<backend::Download> download = nullptr;
    bool is_continued = false;  // from another node's fetch
    bool is_duplicate() const { return run->fills && run->upload != session; }
  };
  /// `open_coming` without failover. Sets `relays` if the bytes come from another node.
  net::Task<content::SourcePtr> open_at_fetcher(std::string name, Digest digest, std::uint64_t offset,
                                                std::optional<std::uint64_t> length, bool* relays);
  /// The blobs whose only copy a backend has lost.
  RaisedProblems find_problems() const;
  net::Task<void> write_back_now(Digest digest, std::string place);
  /// Requests with the same key share one fetch, and its failure.
  std::string refresh_name(const std::string& name, const Digest& digest) const;
  Runs::Work refresh_work(std::string name, Digest digest);
  net::Task<void> refresh_noted(std::string name, Digest digest, std::shared_ptr<Run> run);
  Result<> refresh_failed(const std::string& refresh) const;
  net::Task<void> refresh_now(std::string name, Digest digest, std::shared_ptr<Run> run);
  /// Where the blob may be, best first.
  net::Task<std::vector<Location>> locations(std::string name, Digest digest, metadata::BlobFound found);
  net::Task<void> fetch(Fetch& fetch);
  /// Until the backend has confirmed the blob and there is an upload for it.
  net::Task<void> open(Fetch& fetch);
  net::Task<void> learn_size(Fetch& fetch, Duration after);
  net::Task<void> begin_upload(Fetch& fetch, std::optional<std::uint64_t> bytes);
  net::Task<void> store(Fetch& fetch);
  net::Task<void> await_other(Fetch& fetch);
  net::Task<UploadHints> hints_for(std::string name, Digest digest);
  net::Task<void> note_loss(const backend::Place& place, Digest digest);

  Replicas& replicas_;
  Uploads& uploads_;
  ReplicaReader& reader_;
  PieceHashes& hashes_;
  SwarmCopies& copies_;
  Outsiders outsiders_;
  FetchLog fetches_;
  std::atomic<std::uint32_t> write_backs_{0};            // running on this node
  TtlCache<Error> failures_{CacheKind::kFailedFetches};  // by refresh_name
  /// By refresh_name. HEAD reports these missing, so that clients upload them.
  TtlCache<bool> unrestorable_{CacheKind::kUnrestorableBlobs};
  /// By digest. A backend has sent other bytes, so its ranges are not trusted.
  TtlCache<bool> mismatched_{CacheKind::kMismatchedBlobs};
  mutable std::mutex mutex_;
  std::map<Digest, std::string> losses_;  // the backend's title; guarded by mutex_
  ProblemCheck problems_{[this] { return find_problems(); }};
};

}  // namespace kraken::blobs
