#include "src/preheat/fetch.h"

#include "src/blobs/refresh.h"

namespace kraken::preheat {
namespace {

net::Task<> fetch_from_backend(blobs::Service& blobs, Repository repository, Digest digest) {
  const auto known = co_await blobs.find(digest, repository);
  if (!known && known.error().code != Code::kNotFound) co_return std::unexpected(known.error());
  if (known) {
    KR_CO_TRY(const bool is_evicted, co_await blobs.is_only_elsewhere(digest));
    if (!is_evicted) co_return Result<>();
  }
  co_return co_await blobs.refresh(known ? "" : repository.str(), digest, blobs::kRefreshMin);
}

}  // namespace

net::Task<> begin_fetch(blobs::Service& blobs, Repository repository, Digest digest) {
  const auto fetched = co_await fetch_from_backend(blobs, std::move(repository), digest);
  co_return !fetched && fetched.error().code == Code::kPending ? Result<>() : fetched;
}

net::Task<> fetch_to_owners(blobs::Service& blobs, Repository repository, Digest digest) {
  KR_CO_CHECK(co_await fetch_from_backend(blobs, std::move(repository), digest));
  const std::vector<std::string> owners = blobs.owners(digest);
  std::size_t failures = 0;
  for (const std::string& owner : owners) {
    auto copying = owner == blobs.self() ? blobs.ensure_local(digest) : blobs.peers().fetch(owner, digest);
    const auto copied = co_await std::move(copying);
    if (copied) continue;
    if (copied.error().code == Code::kPending || copied.error().code == Code::kCancelled) co_return copied;
    if (2 * ++failures >= owners.size()) co_return fail(Code::kUnavailable, "{}: {}", owner, copied.error().detail);
  }
  co_return Result<>();
}

}  // namespace kraken::preheat
