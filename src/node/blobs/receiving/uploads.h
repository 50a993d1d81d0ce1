#pragma once
// Upload sessions (sessions.cc), their copies in flight (follow.cc) and their commit on a write quorum (push.cc).
// Threads: any loop.

#include <deque>
#include <map>
#include <set>

#include "src/base/shares.h"
#include "src/net/event.h"
#include "src/node/blobs/receiving/laggards.h"
#include "src/node/blobs/upkeep/replicas.h"

namespace kraken::blobs {

/// Readers give up on a push that sends nothing for so long.
inline constexpr Duration kPusherSilenceMax = std::chrono::seconds(30);

/// Sends a session's bytes to one other owner while they arrive, or while `Arrive` commits.
struct Follower {
  std::string label;
  std::string transfer;  // its name there
  std::optional<Digest> digest;
  net::Event ended_event;
  std::atomic<bool> ended{false};
  Result<> result;                     // read once ended
  std::atomic<bool> is_needed{false};  // the push places what it sent, or will
  std::atomic<bool> is_final{false};   // it sends the whole file, so sending that again would fail alike
};

struct Session {
  UploadId id;
  Digest swarm;                          // random; names the swarm of a push
  UploadHints hints;                     // whoever has the lease may add digest and bytes, under Uploads::mutex_
  std::shared_ptr<blob::Upload> upload;  // from the first bytes on
  std::shared_ptr<UploadMeter> meter;    // the same, if it is metered
  std::atomic<std::uint64_t> received{0};
  net::Event grown;
  std::atomic<bool> complete{false};      // no more bytes come, and they are what the digest says
  std::atomic<bool> is_as_hinted{false};  // once complete: a client may commit something else than it announced
  std::atomic<bool> abandoned{false};
  std::vector<std::shared_ptr<Follower>> followers;  // set by the first append, or the first commit
  bool following = false;
  std::optional<std::uint64_t> announced;      // its length at least, as known when the followers began
  std::optional<std::string> swarm_namespace;  // set: the followers take their copies from the swarm
  /// Where the body of a request began that got no good answer yet: it may come again. Of whoever has the lease.
  std::optional<std::uint64_t> unanswered;
  net::Event freed;  // no request works on it any more, or one has begun to store it
  // Guarded by Uploads::mutex_:
  bool busy = false;  // a request works on it
  MonotonicTime touched{};
};

/// The commit of a session: there from its beginning, and for a while afterwards, for whoever did not get the answer
/// and asks again.
struct Commit {
  explicit Commit(const Digest& committed) : digest(committed) {}
  const Digest digest;
  net::Event ended_event;
  std::atomic<bool> ended{false};
  Result<bool> outcome;  // of the commit; read once ended
};

/// What a request finds: a session for itself alone, or how that ends, or, where it asked to commit, both.
struct LeasedSession {
  std::shared_ptr<Session> session;
  std::shared_ptr<Commit> ending;
};

/// What a request hears that wants something else of the session than this commit.
std::unexpected<Error> closed_to(const Commit& ending, const UploadId& id, Code while_it_stores);

/// After an error with this code the same request may succeed, and the session stays.
bool is_retryable(Code code);

class Uploads;

/// The right to work on a session. Released by the request that took it when all its writes have ended, or, where that
/// request was cancelled, by the last of those writes.
class Lease {
 public:
  Lease(std::shared_ptr<Uploads> uploads, std::shared_ptr<Session> session)
      : uploads_(std::move(uploads)), session_(std::move(session)) {}
  ~Lease() { release(); }
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;
  void release();

 private:
  std::shared_ptr<Uploads> uploads_;
  std::shared_ptr<Session> session_;
  std::atomic<bool> released_{false};
};

class Uploads : public Component {
 public:
  Uploads(Resources& resources, Disk& disk, Replicas& replicas)
      : Component(resources), disk_(disk), replicas_(replicas) {}

  /// A session takes its place, and disk, with its first bytes. Where there is none left, the one that was idle for the
  /// longest gives way; kOverloaded, here and from `append`, while all of them move. kDiskFull. kTooLarge where `bytes`
  /// makes too many pieces.
  net::Task<UploadId> start_upload(UploadHints hints);
  /// Appends until the body ends, or exactly `length` bytes where given: fewer are kInvalidArgument, what follows them
  /// is not read. `offset`, where given, must be where the session stands; with kSkip it may lie below, then what came
  /// before is read and dropped (the digest of the whole decides in the end). Else kRangeNotSatisfiable, as during the
  /// commit. kNotFound: no such session here. Waits for another request that is writing to it; kConflict after two
  /// minutes. Returns the bytes now there; those that arrived before a failure of the body may count. A body that
  /// failed may come again from its beginning: without `offset` it is taken for that.
  net::Task<std::uint64_t> append(UploadId id, std::optional<std::uint64_t> offset, std::optional<std::uint64_t> length,
                                  http::BodyReader body, Resent resent = Resent::kRefuse);
  /// Appends the body of a request that will commit `digest`. Such a request may be repeated after a lost response or a
  /// temporary error, and the bytes that it brought before are then read and dropped.
  net::Task<void> append_last(UploadId id, DigestName digest, std::optional<std::uint64_t> offset,
                              std::optional<std::uint64_t> length, http::BodyReader body);
  /// Bytes received so far; kNotFound. Whoever is told goes on from there.
  Result<std::uint64_t> upload_bytes(const UploadId& id) const;
  /// kNotFound where there is none. kConflict: it is being stored.
  net::Task<void> cancel_upload(UploadId id);
  net::Task<void> sweep();
  /// The push. The session is gone afterwards unless the error is one that may pass (then it may be repeated).
  /// kDigestMismatch, kTooLarge, kDiskFull (too few stores have room), kUnavailable (too few answer), kOutcomeUnknown.
  /// True: the blob was live already and a write quorum of its holders answered; the bytes were dropped.
  /// Asked again for the same digest while it stores, or after success, it answers the same, unless the blob has been
  /// deleted since: kNotFound. kConflict: it is being stored as another one. By a SHA-512 the bytes are stored under
  /// their SHA-256 all the same, and known by both (src/node/metadata/aliases.h).
  net::Task<bool> commit(UploadId id, DigestName name);
  /// False: it was begun here for another repository.
  bool is_upload_of(const Repository& repository, const UploadId& id) const;
  /// The label of the ring's node that made the id, which may be this one; nullopt: nobody's.
  std::optional<std::string> session_owner(const UploadId& id) const;

  net::Task<void> push_again(Digest digest);
  net::Task<StoreId> place_on(std::string label, std::shared_ptr<Session> session, Digest digest);
  /// What a client is pushing to that repository on this node.
  /// kNotFound: nobody pushes it here. kPending: its size is unknown.
  Result<std::shared_ptr<Session>> find_push(const Repository& repository, const Digest& digest) const;
  /// An upload that this node fills itself, with its file open.
  net::Task<std::shared_ptr<Session>> start_internal(UploadHints hints);
  /// As `append`, for a copy that comes from a swarm.
  net::Task<void> adopt(UploadId id, blob::VerifiedPieces verified);
  /// These two are for the owner of such an upload, between its appends.
  void replace_hints(Session& session, UploadHints hints);
  void copy_through_swarm(const std::shared_ptr<Session>& session, std::string name);
  /// Null: there is none.
  std::shared_ptr<Session> find(const UploadId& id) const;
  /// How many sessions have bytes.
  std::size_t active() const;
  void clear();

  Laggards laggards;

 private:
  friend class Lease;
  /// What a request's body ends: its commit of this digest, where that is known yet.
  struct Last {
    std::optional<Digest> digest;
  };
  /// Both of them. `last`: the request is answered after that.
  net::Task<std::uint64_t> receive(UploadId id, std::optional<std::uint64_t> offset,
                                   std::optional<std::uint64_t> length, http::BodyReader body, Resent resent,
                                   std::optional<Last> last);
  /// Gives the session its place and its file, unless it has them. REQUIRES: the caller has the lease.
  net::Task<void> open_file(std::shared_ptr<Session> session);
  /// Null if a slot is free, else the idle session that has to give up its own. kOverloaded. REQUIRES: mutex_.
  Result<std::shared_ptr<Session>> find_slot(const UploadHints& hints);
  /// Fetches and their copies never compete with pushes.
  Shares& slots_for(const UploadHints& hints) {
    return hints.reserve == blob::Reserve::kHalf ? fetch_slots_ : push_slots_;
  }
  /// REQUIRES: mutex_.
  void free_slot(const std::shared_ptr<Session>& session);

  /// Begins the copies, if their owners can be known. `bytes`: so many the session will have at least.
  void follow(const std::shared_ptr<Session>& session, std::optional<std::uint64_t> bytes);
  net::Task<void> send_growing(std::shared_ptr<Session> session, std::shared_ptr<Follower> follower);
  net::Task<void> await_swarm_copy(std::shared_ptr<Session> session, std::shared_ptr<Follower> follower);
  /// Lets the owners of a finished upload sync it while its `Arrive` commits.
  void prepare_copies(const std::shared_ptr<Session>& session, const Digest& digest);
  net::Task<void> prepare_here(std::shared_ptr<blob::Upload> upload, Digest digest);
  using Send = std::function<net::Task<void>(std::shared_ptr<Follower>)>;
  void add_follower(const std::shared_ptr<Session>& session, std::string label, std::optional<Digest> digest,
                    const Send& send);
  net::Task<void> run_follower(std::shared_ptr<Session> session, std::shared_ptr<Follower> follower,
                               net::Task<void> sending);
  /// Of a finished upload. The session must outlive the request.
  static Body whole_body(const Session& session);

  net::Task<StoreId> place_remotely(std::string label, std::shared_ptr<Session> session, Digest digest);
  /// The SHA-256 of an upload that is to be committed by this name. All nodes know it by both from then on.
  net::Task<Digest> digest_of(UploadId id, DigestName name);
  net::Task<bool> commit_digest(UploadId id, Digest digest);
  /// What the commit that another request began answers.
  net::Task<bool> outcome_of(std::shared_ptr<Commit> ending, UploadId id, Digest digest);
  net::Task<bool> push(std::shared_ptr<Session> session, Digest digest);
  net::Task<std::vector<metadata::Holder>> place_quorum(std::shared_ptr<Session> session, Digest digest,
                                                        std::vector<metadata::Holder> have);
  /// Waits for whoever works on the session: a request whose client or proxy went away ends soon, and may be this one.
  net::Task<LeasedSession> take(UploadId id, std::optional<Digest> commit);
  /// Ends the session: its bytes go, here and where they were sent.
  void forget(const std::shared_ptr<Session>& session);
  /// Its commit has this outcome: who waits for it is told, and after success also who asks later. After an error that
  /// may pass the session stays.
  void end(const std::shared_ptr<Session>& session, const std::shared_ptr<Commit>& ending, Result<bool> outcome);
  /// Null where there are none.
  static std::shared_ptr<const Midstates> midstates_to_send(const blob::Upload& upload);

  Disk& disk_;
  Replicas& replicas_;
  std::atomic<std::uint32_t> following_{0};  // followers that send

  mutable std::mutex mutex_;  // the tables; never across a wait
  std::map<UploadId, std::shared_ptr<Session>> sessions_;
  std::set<std::shared_ptr<Session>> placed_;  // those with bytes
  Shares push_slots_{options_.uploads_max};
  Shares fetch_slots_{options_.uploads_max};
  std::map<std::string, std::deque<UploadId>> begun_;    // the last that each user started, oldest first
  std::map<UploadId, std::shared_ptr<Commit>> endings_;  // of sessions that are being stored, and of the last that were
  std::deque<UploadId> ended_;                           // the latter, oldest first
};

}  // namespace kraken::blobs
