#include "src/node/blobs/receiving/swarm_copies.h"

namespace kraken::blobs {
namespace {

constexpr Duration kUnpolledMax = std::chrono::seconds(30);
constexpr Duration kClaimCheckInterval = std::chrono::milliseconds(200);

}  // namespace

std::shared_ptr<SwarmCopies::Copy> SwarmCopies::find(const Digest& digest) const {
  const std::scoped_lock lock(mutex_);
  const auto found = copies_.find(digest);
  return found == copies_.end() ? nullptr : found->second;
}

net::Task<void> SwarmCopies::copy_here(std::string name, Digest digest, std::string transfer) {
  if (!resources_.join_swarm) co_return fail(Code::kUnsupported, "node {} is not a peer", options_.self);
  std::shared_ptr<Copy> copy;
  if (const std::scoped_lock lock(mutex_); copies_.contains(digest)) {
    copy = copies_[digest];
  } else {
    copy = copies_[digest] = std::make_shared<Copy>();
    scope().spawn("blobs.swarm_copy", run(std::move(name), digest, copy));
  }
  copy->polled_at = system_clock().monotonic();
  const auto ended = co_await copy->ended.wait(std::chrono::seconds(5));
  if (!ended)
    co_return fail(ended.error().code == Code::kCancelled ? Code::kCancelled : Code::kPending,
                   "the copy is in progress");
  KR_CO_CHECK(copy->result);
  if (copy->is_claimed.exchange(true))
    co_return fail(Code::kConflict, "another fetch has taken the copy of {}", digest);
  replicas_.stage(std::move(transfer), copy->session->upload);
  co_return co_await uploads_.cancel_upload(copy->session->id);
}

net::Task<std::shared_ptr<Session>> SwarmCopies::take_over(Digest digest) {
  const auto copy = find(digest);
  if (!copy || copy->is_claimed.exchange(true)) co_return nullptr;
  KR_CO_CHECK(co_await copy->ended.wait(kUnpolledMax));
  if (copy->reader) KR_CO_CHECK(co_await copy->reader->leave());
  if (!copy->result && copy->session) (void)co_await uploads_.cancel_upload(copy->session->id);
  co_return copy->result ? copy->session : nullptr;
}

net::Task<void> SwarmCopies::run(std::string name, Digest digest, std::shared_ptr<Copy> copy) {
  copy->result = co_await receive(std::move(name), digest, *copy);
  copy->ended.count_down();
  while (copy->result && !copy->is_claimed && system_clock().monotonic() - copy->polled_at.load() < kUnpolledMax) {
    const auto slept = co_await net::sleep_for(kClaimCheckInterval);
    if (!slept) break;
  }
  {
    const std::scoped_lock lock(mutex_);
    copies_.erase(digest);
  }
  if (!copy->is_claimed.exchange(true) && copy->session) (void)co_await uploads_.cancel_upload(copy->session->id);
  co_return Result<>();
}

net::Task<void> SwarmCopies::receive(std::string name, Digest digest, Copy& copy) {
  KR_CO_TRY(copy.reader, co_await resources_.join_swarm(std::move(name), digest));
  const MetaInfo& metainfo = copy.reader->metainfo();
  KR_CO_TRY(copy.session, co_await uploads_.start_internal({.digest = digest,
                                                            .bytes = metainfo.length,
                                                            .reserve = blob::Reserve::kHalf,
                                                            .piece_length = metainfo.piece_length,
                                                            .origin = UploadHints::Origin::kSwarm}));
  KR_CO_CHECK(co_await copy.reader->start(copy.session->upload));
  while (!copy.is_claimed && copy.session->received < metainfo.length) {
    if (system_clock().monotonic() - copy.polled_at.load() > kUnpolledMax)
      co_return fail(Code::kUnavailable, "no node waits for this copy");
    auto verified = co_await copy.reader->next(kClaimCheckInterval);
    if (!verified && verified.error().code == Code::kDeadlineExceeded) continue;
    KR_CO_CHECK(verified);
    KR_CO_CHECK(co_await uploads_.adopt(copy.session->id, *std::move(verified)));
  }
  co_return Result<>();
}

}  // namespace kraken::blobs
