#include "src/agent/named_blobs.h"

#include "src/net/deadline.h"

namespace kraken::agent {
namespace {

constexpr std::chrono::minutes kFresh{1};
constexpr Duration kRetryAfterTimeout = std::chrono::seconds(10);
constexpr Duration kPatience = std::chrono::seconds(30);
constexpr Duration kGlance = std::chrono::seconds(1);  // where an older answer will do

std::string key_of(const std::string& repository, const Digest& digest) {
  return std::string(Digest::of(fmt::format("{}@{}", repository, digest.str())).raw());
}

}  // namespace

void NamedBlobs::record(const std::string& repository, const Digest& digest, Result<> outcome) {
  const WallTime now = system_clock().wall();
  const WallTime until = now + kFresh + std::chrono::duration_cast<WallTime::duration>(grace_);
  verdicts_.add(key_of(repository, digest), {now, std::move(outcome)}, until, now);
}

net::Task<void> NamedBlobs::check(std::string repository, Digest digest) {
  if (!is_on_) co_return Result<>{};
  const auto confirmed = co_await confirm(std::move(repository), digest, Unconfirmed::kRefuse);
  co_return !confirmed && confirmed.error().code == Code::kPending ? Result<>{} : confirmed;
}

net::Task<void> NamedBlobs::confirm(std::string repository, Digest digest, Unconfirmed unconfirmed) {
  const WallTime now = system_clock().wall();
  const auto last = verdicts_.find(key_of(repository, digest), now);
  if (last && last->outcome && now < last->given + kFresh) co_return Result<>{};

  const bool has_fallback = (last && last->outcome) || unconfirmed == Unconfirmed::kServe;
  if (has_fallback && system_clock().monotonic() < retry_at_.load()) co_return last ? last->outcome : Result<>{};
  const auto metainfo =
      co_await net::with_deadline(has_fallback ? kGlance : kPatience, cluster_.metainfo_now(repository, digest));
  if (metainfo && !*metainfo) co_return fail(Code::kPending, "{} is being fetched from a backend", digest.str());
  const Result<> outcome = metainfo ? Result<>{} : std::unexpected(metainfo.error());
  if (!outcome && (outcome.error().code == Code::kUnavailable || outcome.error().code == Code::kDeadlineExceeded)) {
    if (outcome.error().code == Code::kDeadlineExceeded) retry_at_ = system_clock().monotonic() + kRetryAfterTimeout;
    if (last) co_return last->outcome;
    if (has_fallback) co_return Result<>{};
    co_return fail(Code::kUnavailable, "{}", outcome.error().detail);
  }
  if (!outcome && outcome.error().code != Code::kNotFound && outcome.error().code != Code::kDenied) co_return outcome;
  record(repository, digest, outcome);
  co_return outcome;
}

}  // namespace kraken::agent
