#pragma once
// What stands behind Service; private to src/blobs. sessions.cc: uploads. push.cc: placing on a quorum and committing.
// read.cc: sources. fetch.cc: getting a blob here, repair, release.

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "src/blobs/ingest.h"
#include "src/blobs/locks.h"
#include "src/blobs/metainfo_cache.h"
#include "src/blobs/runs.h"
#include "src/blobs/service.h"
#include "src/metadata/client.h"
#include "src/net/event.h"
#include "src/net/file_pool.h"
#include "src/net/scope.h"

namespace kraken::blobs {

/// Sends a session's bytes to one other owner while they arrive.
struct Follower {
  std::string label;
  std::string transfer;  // its name there
  std::optional<Digest> digest;
  net::Event ended_event;
  std::atomic<bool> ended{false};
  Result<> result;  // read once ended
  std::atomic<bool> is_needed{false};  // the push places what it sent, or will
};

struct Session {
  UploadId id;
  UploadHints hints;  // whoever has the lease may add digest and bytes, under Impl::mutex_
  std::shared_ptr<blob::Upload> upload;  // from the first bytes on
  std::atomic<std::uint64_t> received{0};
  net::Event grown;
  std::atomic<bool> complete{false};   // no more bytes come, and they are what the digest says
  std::atomic<bool> is_as_hinted{false};  // once complete: a client may commit something else than it announced
  std::atomic<int> readers{0};         // while it grows
  std::atomic<bool> abandoned{false};
  std::vector<std::shared_ptr<Follower>> followers;  // set by the first append
  bool following = false;
  /// Where the body of a request began that got no good answer yet: it may come again. Of whoever has the lease.
  std::optional<std::uint64_t> unanswered;
  net::Event freed;  // no request works on it any more, or one has begun to store it
  // Guarded by Impl::mutex_:
  bool busy = false;  // a request works on it
  MonotonicTime touched{};
};

/// The commit of a session: there from its beginning, and for a while afterwards, for whoever did not get the answer and asks
/// again.
struct Ending {
  explicit Ending(const Digest& committed) : digest(committed) {}
  const Digest digest;
  net::Event ended_event;
  std::atomic<bool> ended{false};
  Result<bool> outcome;  // of the commit; read once ended
};

/// What a request finds: a session for itself alone, or how that ends, or, where it asked to commit, both.
struct Taken {
  std::shared_ptr<Session> session;
  std::shared_ptr<Ending> ending;
};

/// What a request hears that wants something else of the session than this commit.
std::unexpected<Error> closed_to(const Ending& ending, const UploadId& id, Code while_it_stores);

/// After an error with this code the same request may succeed, and the session stays.
bool may_pass(Code code);

/// Of what a node was asked to do with a backend: one that does not answer, or lacks what it takes, says nothing about the
/// others.
bool may_differ(Code code);

/// The source becomes [offset, offset + length) of the blob, without a length all from there on. kRangeNotSatisfiable.
Result<> select(Source& source, const Digest& digest, std::uint64_t blob_bytes, std::uint64_t offset, std::optional<std::uint64_t> length);

/// The right to work on a session. Released by the request that took it when all its writes have ended, or, where that
/// request was cancelled, by the last of those writes.
class Lease {
 public:
  Lease(std::shared_ptr<Service::Impl> impl, std::shared_ptr<Session> session)
      : impl_(std::move(impl)), session_(std::move(session)) {}
  ~Lease() { release(); }
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;
  void release();

 private:
  std::shared_ptr<Service::Impl> impl_;
  std::shared_ptr<Session> session_;
  std::atomic<bool> released_{false};
};

/// Bytes that another node sent and that wait for `place`.
struct Staged {
  std::optional<Digest> digest;
  std::shared_ptr<blob::Upload> upload;
  MonotonicTime touched{};
};

class Service::Impl : public std::enable_shared_from_this<Service::Impl> {
 public:
  Impl(Options options, const ring::CurrentRing& ring, blob::Store& store, metadata::Client& metadata, Peers& peers, net::Loops& loops);

  // sessions.cc
  net::Task<UploadId> start_upload(UploadHints hints);
  net::Task<std::uint64_t> append(UploadId id, std::optional<std::uint64_t> offset, std::optional<std::uint64_t> length,
                                  BodyReader body, Resent resent);
  net::Task<void> append_last(UploadId id, DigestName digest, std::optional<std::uint64_t> offset, std::optional<std::uint64_t> length,
                              BodyReader body);
  /// What a request's body ends: its commit of this digest, where that is known yet.
  struct Last {
    std::optional<Digest> digest;
  };
  /// Both of them. `last`: the request is answered after that.
  net::Task<std::uint64_t> receive(UploadId id, std::optional<std::uint64_t> offset, std::optional<std::uint64_t> length,
                                   BodyReader body, Resent resent, std::optional<Last> last);
  Result<std::uint64_t> upload_bytes(const UploadId& id) const;
  net::Task<void> cancel_upload(UploadId id);
  net::Task<void> sweep();
  /// Gives the session its place and its file, unless it has them. REQUIRES: the caller has the lease.
  net::Task<void> open_file(std::shared_ptr<Session> session);
  /// The one whose place may be given to another; null: all of them move. REQUIRES: mutex_.
  std::shared_ptr<Session> longest_idle() const;

  /// With this node's threads, buffers and limit.
  Ingest ingest_into(std::shared_ptr<blob::Upload> upload, std::shared_ptr<void> lease);

  // follow.cc
  /// Begins the copies, if their owners can be known. `bytes`: so many the session will have at least.
  void follow(const std::shared_ptr<Session>& session, std::optional<std::uint64_t> bytes);
  net::Task<void> send_growing(std::shared_ptr<Session> session, std::shared_ptr<Follower> follower);
  net::Task<void> run_follower(std::shared_ptr<Session> session, std::shared_ptr<Follower> follower);

  // push.cc
  net::Task<bool> commit(UploadId id, Digest digest);
  net::Task<bool> commit_named(UploadId id, DigestName name);
  /// The SHA-256 of an upload that is to be committed by this name. All nodes know it by both from then on.
  net::Task<Digest> digest_of(UploadId id, DigestName name);
  /// What the commit that another request began answers.
  net::Task<bool> outcome_of(std::shared_ptr<Ending> ending, UploadId id, Digest digest);
  net::Task<bool> push(std::shared_ptr<Session> session, Digest digest);
  net::Task<void> push_again(Digest digest);
  net::Task<StoreId> place_on(std::string label, std::shared_ptr<Session> session, Digest digest);
  net::Task<std::vector<metadata::Holder>> place_quorum(std::shared_ptr<Session> session, Digest digest,
                                                       std::vector<metadata::Holder> have);
  net::Task<std::vector<metadata::Holder>> who_has(Digest digest, std::vector<metadata::Holder> holders);

  // read.cc
  net::Task<std::unique_ptr<Source>> open(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length, std::optional<Repository> in);
  net::Task<std::unique_ptr<Source>> open_of(Digest digest, const metadata::BlobRow& row, std::uint64_t offset, std::optional<std::uint64_t> length);
  net::Task<std::unique_ptr<Source>> open_local(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length);
  net::Task<std::shared_ptr<const CachedMetaInfo>> metainfo(Digest digest);
  net::Task<metadata::BlobRow> record(Digest digest, std::optional<Repository> in);
  /// Labels to ask for the bytes, holders first, then owners, without this node.
  std::vector<std::string> candidates(const Digest& digest, const metadata::BlobRow& row) const;

  // fetch.cc
  net::Task<void> ensure_local(Digest digest);
  net::Task<void> ensure_local_now(Digest digest);
  net::Task<std::shared_ptr<blob::Upload>> download(Digest digest, metadata::BlobRow row);
  net::Task<void> check_local(Digest digest);
  net::Task<void> repair(Digest digest);
  void damaged(const Digest& digest);
  net::Task<void> stage_here(std::string transfer, std::optional<Digest> digest, std::optional<std::uint64_t> bytes, BodyReader body, Framing framing);
  net::Task<StoreId> place_here(std::string transfer, Digest digest);

  // collect.cc
  net::Task<void> remove(Digest digest);
  net::Task<void> collect(std::vector<metadata::state::Task> tasks);
  net::Task<std::vector<metadata::Holder>> collect_record(metadata::state::Task task);
  net::Task<void> tell_holders(std::map<std::string, std::vector<Digest>> by_label);
  net::Task<void> release_here(std::vector<Digest> digests);

  // members.cc
  net::Task<bool> claim(Repository repository, Digest digest);

  // backed.cc
  net::Task<void> write_back(Digest digest, std::string place);
  net::Task<void> write_back_here(Digest digest, std::string place);
  net::Task<void> write_back_now(Digest digest, std::string place);
  net::Task<void> refresh(std::string name, Digest digest, Duration patience);
  net::Task<void> refresh_here(std::string name, Digest digest, Duration patience);
  net::Task<void> refresh_now(std::string name, Digest digest, std::shared_ptr<Run> run);
  /// Of what is got in one go for all who ask. Where repositories do not share what they have, each asks for itself.
  std::string refresh_name(const std::string& name, const Digest& digest) const {
    return "refresh of " + digest.str() + (metadata_.members_only() ? " for " + name : "");
  }
  Runs::Work refresh_work(std::string name, Digest digest);
  net::Task<void> refresh_noted(std::string name, Digest digest, std::shared_ptr<Run> run);
  /// What a backend failed with a moment ago: it is not asked again for each who polls.
  Result<> refresh_failed(const std::string& refresh);

  // evict.cc
  net::Task<std::uint64_t> evict(Digest digest);

  // coming.cc
  Result<std::unique_ptr<Source>> open_arriving(const Repository& repository, const Digest& digest);
  net::Task<std::unique_ptr<Source>> open_coming(std::string name, Digest digest, std::uint64_t offset,
                                                 std::optional<std::uint64_t> length);
  net::Task<std::unique_ptr<Source>> open_coming_here(std::string name, Digest digest, std::uint64_t offset,
                                                      std::optional<std::uint64_t> length);

  // room.cc
  net::Task<bool> has_room_here();
  net::Task<std::string> room_elsewhere();
  net::Task<void> watch_room();

  // leave.cc
  net::Task<void> let_go_here(Digest digest, std::uint64_t epoch);
  net::Task<Scrubbed> scrub(Digest digest, Orphans orphans);
  /// REQUIRES: the digest's lock, `row` read under it.
  net::Task<void> let_go_locked(Digest digest, metadata::BlobRow row, std::shared_ptr<const ring::Ring> ring);
  net::Task<Scrubbed> scrub_locked(Digest digest, Orphans orphans);
  net::Task<Scrubbed> forget_missing(Digest digest);

  std::vector<std::string> owners(const Digest& digest) const { return ring_.get()->owners(digest, options_.max_replica); }
  std::size_t owners_count() const { return std::min(options_.max_replica, ring_.get()->size()); }
  std::size_t write_quorum() const { return owners_count() / 2 + 1; }
  /// Closing an upload unlinks its file, which takes long for a big one: off the loops.
  std::shared_ptr<blob::Upload> shared(std::unique_ptr<blob::Upload> upload);
  /// In turn, so that transfers use every core.
  net::Scope& scope() { return scopes_[next_scope_++ % scopes_.size()]; }
  /// Waits for whoever works on the session: a request whose client or proxy went away ends soon, and may be this one.
  net::Task<Taken> take(UploadId id, std::optional<Digest> commit);
  /// Ends the session: its bytes go, here and where they were sent.
  void forget(const std::shared_ptr<Session>& session);
  /// Its commit has this outcome: who waits for it is told, and after success also who asks later. After an error that may pass
  /// the session stays.
  void end(const std::shared_ptr<Session>& session, const std::shared_ptr<Ending>& ending, Result<bool> outcome);
  static std::string new_name();
  std::uint64_t blob_bytes_max() const;
  const PieceLengths& piece_lengths() const;
  /// Null while a node of the first release may be among those who get the copies, and where there are none.
  std::shared_ptr<const Midstates> midstates_to_send(const blob::Upload& upload) const;

  const Options options_;
  const ring::CurrentRing& ring_;
  blob::Store& store_;
  metadata::Client& metadata_;
  Peers& peers_;
  const std::shared_ptr<LargeBuffers> large_buffers_ = std::make_shared<LargeBuffers>();
  net::FilePool ingest_pool_;
  net::FilePool file_pool_;
  DigestLocks locks_;
  MetaInfoCache metainfo_cache_;
  Runs runs_;
  std::atomic<bool> evicts_{false};
  std::atomic<MonotonicTime> pushed_at_{};
  std::atomic<std::uint32_t> write_backs_{0};  // that run here
  std::atomic<std::uint32_t> following_{0};    // followers that send

  mutable std::mutex mutex_;  // the tables; never across a wait
  std::map<UploadId, std::shared_ptr<Session>> sessions_;
  std::set<std::shared_ptr<Session>> placed_;  // those with bytes
  std::deque<UploadId> begun_;                 // the last that were started, oldest first
  std::map<UploadId, std::shared_ptr<Ending>> endings_;  // of sessions that are being stored, and of the last that were
  std::deque<UploadId> ended_;                           // the latter, oldest first
  std::map<std::string, std::shared_ptr<Staged>> staged_;
  struct Failed {
    Error error;
    MonotonicTime until{};
  };
  std::map<std::string, Failed> refreshes_failed_;  // by refresh_name; at most kFailedMax

  std::atomic<Room> room_{Room::kHere};
  std::atomic<std::size_t> next_scope_{0};
  std::vector<net::Scope> scopes_;  // last: what runs in them uses the rest
};

}  // namespace kraken::blobs
