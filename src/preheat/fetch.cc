#include "src/preheat/fetch.h"

#include "src/blobs/reading/refresh.h"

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

net::Task<> fetch_to_owners(blobs::Service& blobs, IsUp is_up, Repository repository, Digest digest) {
  KR_CO_CHECK(co_await fetch_from_backend(blobs, std::move(repository), digest));
  const std::vector<std::string> owners = blobs.owners(digest);
  Result<> result = fail(Code::kUnavailable, "all owners of {} are down", digest.str());
  for (const std::string& owner : owners) {
    if (!is_up(owner)) continue;
    auto copying = owner == blobs.self() ? blobs.ensure_local(digest) : blobs.peers().fetch(owner, digest);
    const auto copied = co_await std::move(copying);
    if (copied) {
      result = copied;
    } else if (copied.error().code == Code::kPending || copied.error().code == Code::kCancelled) {
      co_return copied;
    } else if (!result) {
      result = fail(Code::kUnavailable, "{}: {}", owner, copied.error().detail);
    }
  }
  co_return result;
}

net::Task<> refresh_tag(blobs::BackendImporter* importer, QualifiedTag name) {
  if (importer == nullptr) co_return Result<>();
  const auto refreshed = co_await importer->refresh(std::move(name));
  co_return !refreshed && refreshed.error().code == Code::kNotFound ? Result<>() : refreshed;
}

}  // namespace kraken::preheat
