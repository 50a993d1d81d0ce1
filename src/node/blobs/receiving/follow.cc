// The copies of a push, sent while its bytes arrive. That takes knowing its owners: by the digest, or because every
// node owns everything. It is only ever a head start: where it fails, the push sends its file when that is whole.
// A small blob is sent when it is whole, while its `Arrive` commits.

#include <algorithm>

#include "src/base/log.h"
#include "src/node/blobs/receiving/uploads.h"

namespace kraken::blobs {
namespace {

// Each holds a connection to another node for as long as its client takes.
constexpr std::uint32_t kFollowingMax = 64;
// With more uploads, a node is busy, and a second request for each copy would gain no time.
constexpr std::size_t kPreparingUploadsMax = 16;
constexpr Duration kClientPauseMax = std::chrono::seconds(30);

/// How many bytes the session has, once that is `least`, or all that there will be.
net::Task<std::uint64_t> until_received(std::shared_ptr<Session> session, std::uint64_t least) {
  for (;;) {
    const std::uint64_t seen = session->grown.version();
    // A push that has its quorum forgets the session while this goes on to the end.
    if (session->abandoned && !session->complete) co_return fail(Code::kCancelled, "the upload was abandoned");
    const bool is_complete = session->complete;
    const std::uint64_t there = session->received;
    if (there >= least || is_complete) co_return there;
    KR_CO_CHECK(co_await session->grown.wait(seen, kClientPauseMax));
  }
}

}  // namespace

void Uploads::follow(const std::shared_ptr<Session>& session, std::optional<std::uint64_t> bytes) {
  if (session->following || session->hints.origin == UploadHints::Origin::kSwarm ||
      bytes.value_or(kFollowBytesMin) < kFollowBytesMin)
    return;
  const std::optional<Digest>& digest = session->hints.digest;
  if (!digest && owners_count() < ring_.get()->size()) return;
  session->following = true;
  session->announced = bytes;
  std::vector<std::string> others = owners(digest.value_or(Digest()));
  if (std::erase(others, options_.self) == 0) session->upload->expect_to_pass_on();
  const auto send = session->swarm_namespace ? &Uploads::await_swarm_copy : &Uploads::send_growing;
  for (std::string& label : others)
    add_follower(session, std::move(label), digest, std::bind_front(send, this, session));
}

void Uploads::add_follower(const std::shared_ptr<Session>& session, std::string label, std::optional<Digest> digest,
                           const Send& send) {
  auto follower = std::make_shared<Follower>();
  follower->label = std::move(label);
  follower->transfer = new_name();
  follower->digest = digest;
  session->followers.push_back(follower);
  scope().spawn("blobs.follow", run_follower(session, follower, send(follower)));
}

void Uploads::prepare_copies(const std::shared_ptr<Session>& session, const Digest& digest) {
  const bool is_followed = std::exchange(session->following, true);
  // A blob that is here already will most likely not be placed.
  if (active() > kPreparingUploadsMax || store_.has(digest)) return;
  const auto send = [&](const std::shared_ptr<Follower>& follower) {
    follower->is_final = true;
    return peers_.command(follower->label, api::kBetweenNodes.stage({follower->transfer, digest}),
                          whole_body(*session));
  };
  for (std::string& label : owners(digest)) {
    if (label == options_.self) {
      scope().spawn("blobs.prepare", prepare_here(session->upload, digest));
    } else if (!is_followed && session->upload->bytes() < kFollowBytesMin && options_.responds(label)) {
      add_follower(session, std::move(label), digest, send);
    }
  }
}

net::Task<void> Uploads::prepare_here(std::shared_ptr<blob::Upload> upload, Digest digest) {
  const auto self = retain(this);
  KR_CO_TRY(const auto guard, co_await locks_.acquire(digest, kLockTimeout));  // which placing it takes too
  co_return co_await replicas_.prepare(std::move(upload), digest);
}

Body Uploads::whole_body(const Session& session) {
  return {.bytes = session.upload->bytes(),
          .fd = session.upload->fd(),
          .midstates = midstates_to_send(*session.upload),
          .is_fetched = session.hints.reserve == blob::Reserve::kHalf,
          .user = session.hints.user};
}

void Uploads::copy_through_swarm(const std::shared_ptr<Session>& session, std::string name) {
  session->swarm_namespace = std::move(name);
  follow(session, session->hints.bytes);
}

net::Task<void> Uploads::await_swarm_copy(std::shared_ptr<Session> session, std::shared_ptr<Follower> follower) {
  while (!session->abandoned || follower->is_needed) {
    auto copying = peers_.command(
        follower->label, api::kBetweenNodes.copy({*follower->digest, *session->swarm_namespace, follower->transfer}));
    const auto staged = co_await resources_.while_responding(follower->label, std::move(copying));
    if (staged || staged.error().code != Code::kPending) co_return staged;
  }
  co_return fail(Code::kCancelled, "the upload was abandoned");
}

net::Task<void> Uploads::send_growing(std::shared_ptr<Session> session, std::shared_ptr<Follower> follower) {
  KR_CO_TRY(const std::uint64_t there, co_await until_received(session, kFollowBytesMin));
  if (there < kFollowBytesMin)
    co_return fail(Code::kUnsupported, "the blob is too small to replicate during its upload");
  Body body{.fd = session->upload->fd(),
            .grown = [session](std::uint64_t sent) { return until_received(session, sent + 1); },
            .midstates = midstates_to_send(*session->upload),
            .is_fetched = session->hints.reserve == blob::Reserve::kHalf,
            .announced = session->announced,
            .user = session->hints.user};
  Result<> staged =
      fail(Code::kOverloaded, "too many replicas are being streamed during uploads (limit {})", kFollowingMax);
  if (++following_ <= kFollowingMax)
    staged = co_await peers_.command(follower->label, api::kBetweenNodes.stage({follower->transfer, follower->digest}),
                                     std::move(body));
  --following_;
  co_return staged;
}

net::Task<void> Uploads::run_follower(std::shared_ptr<Session> session, std::shared_ptr<Follower> follower,
                                      net::Task<void> sending) {
  const auto self = retain(this);
  follower->result = co_await std::move(sending);
  follower->ended = true;
  follower->ended_event.notify();
  if (!follower->result) {
    log::debug("blobs.follower_failed", "to={} upload={} error={}", follower->label, session->id.str(),
               follower->result.error().to_string());
  } else if (session->abandoned && !follower->is_needed) {
    // If this fails, the transfer expires there.
    (void)co_await peers_.command(follower->label, api::kBetweenNodes.discard({follower->transfer}));
  }
  co_return Result<>();
}

}  // namespace kraken::blobs
