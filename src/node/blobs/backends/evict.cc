// How a copy leaves for want of room. backing.h decides whether it may.

#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/backing.h"
#include "src/node/blobs/counters.h"

namespace kraken::blobs {

net::Task<std::uint64_t> BackendCache::evict(Digest digest, Evictable what) {
  if (!options_.has_backends()) co_return fail(Code::kConflict, "cannot evict blobs: no backends are configured");
  what.cached = what.cached && has_upstream(*options_.backends);
  // Most blobs stay, and this node's replica knows that without asking anybody.
  KR_CO_TRY(const auto known, co_await metadata_.blobs.get(digest, false, metadata::Read::kLocal));
  KR_CO_CHECK(may_leave(digest, known, store_.id(), what));

  KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
  KR_CO_TRY(const Left left, co_await leave_to_backend(*options_.backends, metadata_, digest, store_.id(), what));
  if (left.lost_by != nullptr) {
    if (!metadata_.pauses().outbound) scope().spawn("blobs.write_back", write_back_here(digest, left.lost_by->name));
    co_return fail(Code::kConflict, "cannot evict blob {}: it is missing from {}", digest, left.lost_by->title());
  }
  KR_CO_CHECK(co_await remove_file(digest));
  counters().evicted_bytes.add(static_cast<double>(left.bytes));
  co_return left.bytes;
}

}  // namespace kraken::blobs
