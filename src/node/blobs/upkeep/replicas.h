#pragma once
// This node's replicas: receiving, fetching and repairing them (fetch.cc), dropping and scrubbing them (leave.cc).
// Threads: any loop.

#include <map>
#include <set>

#include "src/net/event.h"
#include "src/node/blobs/upkeep/disk.h"

namespace kraken::blobs {

/// Bytes that another node sent and that wait for `place`.
struct Staged {
  std::optional<Digest> digest;
  std::shared_ptr<blob::Upload> upload;
  MonotonicTime touched{};
};

class Replicas : public Component {
 public:
  /// Ways to store a blob again. Both are uploads, and so belong to components above this one.
  struct Recovery {
    std::function<net::Task<void>(Digest)> from_backend;
    std::function<net::Task<void>(Digest)> from_local_file;
  };
  Replicas(Resources& resources, Disk& disk, Recovery recovery)
      : Component(resources), disk_(disk), recovery_(std::move(recovery)) {}

  net::Task<void> ensure_local(Digest digest);
  net::Task<void> check_local(Digest digest);
  /// kNotFound: this node has no such file.
  net::Task<Held> have_here(Digest digest);
  /// The holders that confirm their copy.
  net::Task<std::vector<metadata::Holder>> who_has(Digest digest, std::vector<metadata::Holder> holders);
  /// This node's file failed a check: it is set aside and fetched again, in the background.
  void damaged(const Digest& digest);
  /// `announced`: how long a body without `bytes` is expected to be at least.
  net::Task<void> stage_here(std::string transfer, std::optional<Digest> digest, std::optional<std::uint64_t> bytes,
                             http::BodyReader body, Framing framing = Framing::kPlain,
                             blob::Reserve reserve = blob::Reserve::kKept, std::uint64_t announced = 0);
  /// Bytes that this node got by itself. `place_here` checks their digest.
  void stage(std::string transfer, std::shared_ptr<blob::Upload> upload);
  /// Syncs a finished upload and its future directory at the same time, which leaves `place` one sync. It needs no
  /// `Arrive`. REQUIRES: nobody places the upload meanwhile.
  net::Task<void> prepare(std::shared_ptr<blob::Upload> upload, Digest digest);
  /// REQUIRES: the digest's `Arrive` is acknowledged.
  net::Task<StoreId> place(std::shared_ptr<blob::Upload> upload, Digest digest);
  net::Task<StoreId> place_here(std::string transfer, Digest digest);
  void discard(const std::string& transfer);
  void discard_older_than(MonotonicTime limit);
  /// This store is no owner in the ring (of this epoch or a later one): leaves the record and unlinks, once every owner
  /// has said that it has the file. kConflict: it is an owner. kUnavailable: not every owner has it, or this node has
  /// not adopted that ring. kNotFound: there is nothing to let go of. After any error the file is still there.
  net::Task<void> let_go_here(Digest digest, std::uint64_t epoch);
  /// Unlinks a file that its record can spare, and returns its size. kConflict: it has to stay.
  net::Task<std::uint64_t> drop_stray(Digest digest, Orphans orphans);
  /// Compares this store's file with the record, both read under the digest's lock, and puts right what is safe.
  net::Task<Scrubbed> scrub(Digest digest, Orphans orphans = Orphans::kGo);
  /// Sets this node's file aside and then acts as `ensure_local`. `is_same_file` runs under the digest's lock, and may
  /// block.
  net::Task<void> replace_corrupt(Digest digest, std::function<bool()> is_same_file);

 private:
  /// While it lives, a push is storing its copy of the blob on this node.
  class Receiving {
   public:
    Receiving(Replicas& replicas, const Digest& digest);
    ~Receiving();
    Receiving(const Receiving&) = delete;
    Receiving& operator=(const Receiving&) = delete;

   private:
    Replicas& replicas_;
    const Digest digest_;
  };

  /// A push does not wait for a slow owner, so the task that completes its copies may come before this node's file.
  net::Task<void> await_push(Digest digest);
  net::Task<void> ensure_local_now(Digest digest);
  net::Task<std::shared_ptr<blob::Upload>> download(Digest digest, metadata::BlobRow row);
  net::Task<void> repair(Digest digest);
  /// REQUIRES: the digest's lock, `row` read under it.
  net::Task<void> let_go_locked(Digest digest, metadata::BlobRow row, std::shared_ptr<const ring::Ring> ring);
  net::Task<Scrubbed> scrub_locked(Digest digest, Orphans orphans);
  net::Task<Scrubbed> forget_missing(Digest digest);

  Disk& disk_;
  const Recovery recovery_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Staged>> staged_;  // guarded by mutex_
  std::multiset<Digest> receiving_;                        // the same
  net::Event received_;
};

}  // namespace kraken::blobs
