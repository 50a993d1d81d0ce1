#include "src/agent/names/named_blobs.h"

#include "src/net/deadline.h"

namespace kraken::agent {
namespace {

constexpr std::chrono::minutes kFresh{1};

std::string blob_key(const std::string& repository, const Digest& digest) {
  return std::string(Digest::of(fmt::format("{}@{}", repository, digest)).raw());
}

}  // namespace

void NamedBlobs::record(const std::string& repository, const Digest& digest, Result<> outcome) {
  const WallTime now = system_clock().wall();
  const WallTime until = now + kFresh + std::chrono::duration_cast<WallTime::duration>(grace_);
  verdicts_.add(blob_key(repository, digest), {now, std::move(outcome)}, until, now);
}

bool NamedBlobs::was_confirmed(const std::string& repository, const Digest& digest) const {
  const auto last = verdicts_.find(blob_key(repository, digest), system_clock().wall());
  return last && last->outcome;
}

net::Task<void> NamedBlobs::check(std::string repository, Digest digest) {
  if (!is_on_) co_return Result<>{};
  co_return co_await confirm(std::move(repository), digest, Unconfirmed::kRefuse);
}

net::Task<void> NamedBlobs::confirm(std::string repository, Digest digest, Unconfirmed unconfirmed) {
  const WallTime now = system_clock().wall();
  const auto last = verdicts_.find(blob_key(repository, digest), now);
  if (last && last->outcome && now < last->given + kFresh) co_return Result<>{};

  const bool has_fallback = (last && last->outcome) || unconfirmed == Unconfirmed::kServe;
  auto request = cluster_.describe(repository, digest, {.known = HashQuery::kNone});
  auto asking = has_fallback ? cluster_.promptly(std::move(request)) : std::move(request);
  auto info = co_await std::move(asking);
  if (!info && info.error().code == Code::kPending) {
    if (has_fallback) co_return last ? last->outcome : Result<>{};
    info = co_await cluster_.describe_when_known(repository, digest, HashQuery::kNone);
  }
  // Any pusher can claim a digest. The last hash proves that this one has the bytes, even if its commit is slow.
  if (info && info->swarm() != digest && info->hashes_end() < info->metainfo.piece_count()) {
    info = fail(Code::kNotFound, "blob {} is still being pushed", digest);
    if (!last) co_return std::unexpected(info.error());  // too short-lived to remember
  }
  const Result<> outcome = info ? Result<>{} : std::unexpected(info.error());
  if (!outcome && outcome.error().code == Code::kUnavailable) {
    if (last) co_return last->outcome;
    if (has_fallback) co_return Result<>{};
  }
  if (!outcome && outcome.error().code != Code::kNotFound && outcome.error().code != Code::kDenied) co_return outcome;
  record(repository, digest, outcome);
  co_return outcome;
}

}  // namespace kraken::agent
