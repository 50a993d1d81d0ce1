// Blobs that a repository has in its backend, but not yet in the catalog (docs/design/access.md).

#include "src/net/deadline.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/proof.h"
#include "src/node/metadata/lost.h"

namespace kraken::blobs {
namespace {

constexpr Duration kClaimTimeout = std::chrono::minutes(2);

net::Task<void> prove_and_mount(const backend::Place& place, metadata::Client& metadata, Repository repository,
                                Digest digest) {
  KR_CO_CHECK(co_await prove(place, metadata, repository, digest));
  KR_CO_CHECK(co_await metadata.blobs.mount(std::move(repository), digest));
  co_return Result<>{};
}

}  // namespace

net::Task<bool> BackendCache::claim(Repository repository, Digest digest) {
  // In this order, a fetch for this repository that commits in between does not look like another repository's.
  KR_CO_TRY(const auto found, co_await metadata_.blobs.get(digest));
  if (!found.readable()) co_return false;
  KR_CO_TRY(const auto own, co_await metadata_.blobs.get_in(repository, digest));
  if (own.readable()) co_return true;
  const backend::Place* const place = place_of(repository.str());
  if (place == nullptr) co_return fail(Code::kNotFound, "blob {} not found", digest);
  Runs::Work work = [=, this](const std::shared_ptr<Run>&) {
    return net::with_deadline(kClaimTimeout, prove_and_mount(*place, metadata_, repository, digest));
  };
  KR_CO_CHECK(co_await runs_.join(scope(), fmt::format("claim of {}@{}", repository, digest), std::move(work),
                                  2 * kClaimTimeout));
  co_return true;
}

net::Task<std::uint64_t> BackendCache::stat_anywhere(Repository repository, Digest digest) {
  constexpr Duration kTimeout = std::chrono::seconds(2);
  const backend::Place* const place = place_of(repository.str());
  const auto row = co_await metadata_.blobs.touch_in(repository, digest);
  if (!row && row.error().code != Code::kNotFound) co_return std::unexpected(row.error());
  if (row && metadata::is_secured(*row, place == nullptr ? "" : place->name)) co_return row->size;

  const bool needs_upload = (row && metadata::is_lost(*row)) ||
                            unrestorable_.find(refresh_name(repository.str(), digest), system_clock().wall());
  if (place != nullptr && !needs_upload) {
    const auto bytes = co_await net::with_deadline(kTimeout, prove(*place, metadata_, repository, digest));
    if (bytes) co_return bytes;
    if (bytes.error().code == Code::kCancelled) co_return std::unexpected(bytes.error());
    if (bytes.error().code != Code::kNotFound) {  // a client that pushes accepts no other error
      Error unsure{Code::kNotFound, fmt::format("blob {} not found", digest)};
      unsure.retry_after_s = 1;
      co_return std::unexpected(std::move(unsure));
    }
  }
  co_return fail(Code::kNotFound, "blob {} not found", digest);
}

}  // namespace kraken::blobs
