#pragma once
// The nodes' disks as a cache of the backends: write-back and fetching (backed.cc, backend_fetch.cc,
// reading/growing.cc), eviction (evict.cc) and membership (members.cc). Private to src/blobs. Threads: any loop.

#include "src/base/ttl_cache.h"
#include "src/blobs/reading/piece_hashes.h"
#include "src/blobs/reading/replica_reader.h"
#include "src/blobs/receiving/swarm_copies.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {

/// Whether another node may succeed where one failed with this code.
bool may_differ(Code code);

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

  // See the methods of Service with these names.
  net::Task<void> write_back(Digest digest, std::string place);
  net::Task<void> write_back_here(Digest digest, std::string place);
  net::Task<void> refresh(std::string name, Digest digest, Duration patience);
  net::Task<void> refresh_here(std::string name, Digest digest, Duration patience);
  net::Task<void> restore(std::string name, Digest digest);
  net::Task<std::unique_ptr<Source>> open_coming(std::string name, Digest digest, std::uint64_t offset,
                                                 std::optional<std::uint64_t> length);
  net::Task<std::unique_ptr<Source>> open_coming_here(std::string name, Digest digest, std::uint64_t offset,
                                                      std::optional<std::uint64_t> length);
  net::Task<Stat> stat_anywhere(Repository repository, Digest digest);
  net::Task<bool> claim(Repository repository, Digest digest);
  net::Task<std::uint64_t> evict(Digest digest, Evictable what);
  std::vector<std::string> losses() const;
  /// kConflict: the fetch has stored the blob.
  net::Task<TorrentInfo> describe_fetch(HashRequest request);
  /// `open_coming` without failover. Sets `relays` if the bytes come from another node.
  net::Task<std::unique_ptr<Source>> open_at_fetcher(std::string name, Digest digest, std::uint64_t offset,
                                                     std::optional<std::uint64_t> length, bool& relays);
  /// Forgets the losses that a push or a delete has since resolved. Runs until cancelled.
  net::Task<void> watch_losses();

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
  std::atomic<std::uint32_t> write_backs_{0};  // running on this node
  TtlCache<Error> failures_{10'000};           // by refresh_name
  TtlCache<bool> unrestorable_{10'000};        // the same; HEAD reports these missing, so that clients upload them
  TtlCache<bool> mismatched_{10'000};  // by digest: a backend has sent other bytes, so its ranges are not trusted
  mutable std::mutex mutex_;
  std::map<Digest, std::string> losses_;  // the backend's title; guarded by mutex_
};

}  // namespace kraken::blobs
