#pragma once
// Describes a blob to its downloaders, wherever its bytes are: on a holder, on their way from a backend, or in a push.
// All downloaders that ask this node share one watch, which follows the node that has the hashes and finds another
// source if that fails. Threads: any loop.

#include "src/node/blobs/backends/backend_cache.h"

namespace kraken::blobs {

class Describer : public Component {
 public:
  Describer(Resources& resources, Uploads& uploads, ReplicaReader& reader, PieceHashes& hashes, BackendCache& cache)
      : Component(resources), uploads_(uploads), reader_(reader), hashes_(hashes), cache_(cache) {}

  /// A blob as a reader of that namespace may have it: stored, in a backend, which starts its fetch, or being pushed.
  /// Without hashes only if no holder responds. kPending: its size is not known yet. kUnavailable: trouble of the
  /// nodes; any other error is final for the transfer.
  net::Task<TorrentInfo> describe(std::string name, Digest digest, HashQuery query);
  /// With its hashes if they can be had at once. Never fetches.
  net::Task<TorrentInfo> describe_stored(Digest digest, metadata::BlobRow row);
  /// The nodes in the swarm of a growing blob, its source first.
  std::vector<std::string> swarm_nodes(const TorrentInfo& growing) const;
  net::Task<TorrentInfo> describe_here(HashRequest request);

 private:
  struct Watch {
    HashFeed feed;
    std::atomic<MonotonicTime> read_at{system_clock().monotonic()};
    std::atomic<bool> is_incomplete{false};  // its last search
  };
  /// Where a watch gets its hashes.
  struct Search {
    HashRequest request;
    std::string source = {};     // empty: none yet
    std::string failed = {};     // the previous one, if it was unreachable
    bool is_incomplete = false;  // a node that might be the source did not respond
    bool has_timed_out = false;  // waiting for such a node
  };

  /// nullopt: the repository does not have it.
  net::Task<std::optional<metadata::BlobRow>> record(std::string name, Digest digest, bool only_local);
  /// With the hashes that this node knows without asking.
  net::Task<TorrentInfo> cached(Digest digest);
  net::Task<void> run_watch(std::string key, std::shared_ptr<Watch> watch, Search search);
  net::Task<void> follow(Watch& watch, Search& search);
  net::Task<TorrentInfo> find_source(Search& search);
  net::Task<TorrentInfo> ask_holders(Search& search, const metadata::BlobRow& row);
  net::Task<TorrentInfo> ask_fetchers(Search& search);
  /// In parallel; the first in order that knows the blob becomes the source.
  net::Task<TorrentInfo> ask_all(Search& search, HashRequest::Of of, std::vector<std::string> labels);
  net::Task<TorrentInfo> ask(std::string label, HashRequest request, Peers::GoesOn goes_on = nullptr);

  Uploads& uploads_;
  ReplicaReader& reader_;
  PieceHashes& hashes_;
  BackendCache& cache_;
  std::atomic<int> polls_{0};  // that are being held
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Watch>> watches_;  // guarded by mutex_
};

}  // namespace kraken::blobs
