#include "src/node/preheat/fetch.h"

#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/reader.h"
#include "src/node/blobs/upkeep/placement.h"

namespace kraken::preheat {
namespace {

net::Task<> fetch_from_backend(blobs::Service& blobs, content::Checked blob) {
  const auto known = co_await blobs.reader.record(blob);
  if (!known && known.error().code != Code::kNotFound) co_return std::unexpected(known.error());
  if (known) {
    KR_CO_TRY(const bool is_evicted, co_await blobs.cache.is_only_elsewhere(blob.digest));
    if (!is_evicted) co_return Result<>();
  }
  const std::string name = known ? "" : blob.permit.name();
  co_return co_await blobs.cache.refresh(name, blob.digest, blobs::kRefreshMin);
}

}  // namespace

net::Task<> begin_fetch(blobs::Service& blobs, content::Checked blob) {
  const auto fetched = co_await fetch_from_backend(blobs, blob);
  co_return !fetched && fetched.error().code == Code::kPending ? Result<>() : fetched;
}

net::Task<> fetch_to_owners(blobs::Service& blobs, IsUp is_up, content::Checked blob) {
  KR_CO_CHECK(co_await fetch_from_backend(blobs, blob));
  const std::vector<std::string> owners = blobs.placement.owners(blob.digest);
  Result<> result = fail(Code::kUnavailable, "all owners of {} are down", blob.digest);
  for (const std::string& owner : owners) {
    if (!is_up(owner)) continue;
    const auto copied = co_await blobs.placement.ensure_on(owner, blob.digest);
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

net::Task<> refresh_tag(catalog::BackendImporter* importer, QualifiedTag name) {
  if (importer == nullptr) co_return Result<>();
  const auto refreshed = co_await importer->refresh(std::move(name));
  co_return !refreshed && refreshed.error().code == Code::kNotFound ? Result<>() : refreshed;
}

}  // namespace kraken::preheat
