// How a store ceases to have a blob: as a surplus holder, or because the scrub finds that file and record disagree. Nothing is
// unlinked on doubt: every refusal, silence and unknown outcome keeps the file (lifecycle §3 "Holder").

#include <algorithm>
#include <array>

#include "src/base/events.h"
#include "src/base/log.h"
#include "src/node/blobs/counters.h"
#include "src/node/blobs/upkeep/replicas.h"
#include "src/node/blobs/upkeep/strays.h"
#include "src/net/deadline.h"

namespace kraken::blobs {

std::string_view name(Scrubbed scrubbed) {
  static constexpr std::array<std::string_view, 8> kNames = {"good", "orphan", "left", "entered", "waits", "missing", "suspect", "returned"};
  return kNames[static_cast<std::size_t>(scrubbed)];
}

net::Task<void> Replicas::let_go_here(Digest digest, std::uint64_t epoch) {
  KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
  auto ring = ring_.get();
  if (ring->epoch() < epoch) {
    co_return fail(Code::kUnavailable, "node {} has not adopted ring {} yet and still uses ring {}", options_.self, epoch, ring->epoch());
  }
  KR_CO_TRY(auto found, co_await metadata_.blobs.get(digest));
  if (!found.readable()) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  if (found.row->holder(store_.id()) == nullptr && !store_.has(digest)) {
    co_return fail(Code::kNotFound, "node {} has no replica of blob {}", options_.self, digest.str());
  }
  auto left = co_await let_go_locked(digest, *std::move(found.row), std::move(ring));
  co_return left;
}

net::Task<void> Replicas::let_go_locked(Digest digest, metadata::BlobRow row, std::shared_ptr<const ring::Ring> ring) {
  const std::vector<std::string> labels = ring->owners(digest, options_.max_replica);
  if (std::ranges::find(labels, options_.self) != labels.end()) {
    co_return fail(Code::kConflict, "{} owns blob {} in ring {}", options_.self, digest.str(), ring->epoch());
  }
  std::vector<StoreId> stores;
  for (const std::string& label : labels) {
    auto held = co_await net::with_deadline(options_.have_timeout, peers_.have(label, digest));
    if (!held && held.error().code == Code::kCancelled) co_return std::unexpected(std::move(held).error());
    if (!held) co_return fail(Code::kUnavailable, "keeping the replica of blob {}: owner {} did not confirm that it has one: {}", digest.str(), label, held.error().detail);
    const metadata::Holder* const holder = row.holder(held->store);
    if (holder == nullptr || holder->suspect || held->bytes != row.size) {
      co_return fail(Code::kUnavailable, "keeping the replica of blob {}: owner {} has no intact replica of {} bytes", digest.str(), label, row.size);
    }
    stores.push_back(held->store);
  }
  KR_CO_CHECK(co_await metadata_.blobs.leave(digest, store_.id(), row.generation, std::move(stores)));
  KR_CO_CHECK(co_await remove_file(digest));
  counters().let_go.add();
  co_return Result<>();
}

net::Task<std::uint64_t> Replicas::drop_stray(Digest digest, Orphans orphans) {
  KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
  KR_CO_TRY(const auto found, co_await metadata_.blobs.get(digest));
  // A push may have placed the file anew while this waited for the lock.
  if (!StrayRules::current(metadata_, store_.id(), orphans).is_spare(found) || !store_.ledger().is_evictable(digest))
    co_return fail(Code::kConflict, "the file of blob {} has to stay", digest.str());
  KR_CO_TRY(const std::uint64_t bytes, co_await file_pool_.run([this, digest] { return store_.size_of(digest); }));
  if (found.row) KR_CO_CHECK(co_await metadata_.blobs.leave(digest, store_.id(), found.row->generation, {}));
  KR_CO_CHECK(co_await remove_file(digest));
  counters().evicted_bytes.add(static_cast<double>(bytes));
  co_return bytes;
}

net::Task<Scrubbed> Replicas::scrub(Digest digest, Orphans orphans) {
  auto found = co_await scrub_locked(digest, orphans);
  if (found && *found == Scrubbed::kReturned) KR_CO_CHECK(co_await recovery_.from_local_file(digest));  // it takes the lock itself
  if (found && *found == Scrubbed::kEntered) {
    // It takes the lock itself; the whole file is read before the record names it.
    auto entered = co_await ensure_local(digest);
    if (!entered && entered.error().code != Code::kPending) co_return std::unexpected(std::move(entered).error());
  }
  if (!found) co_return found;
  counters().scrubbed[static_cast<std::size_t>(*found)]->add();
  if (*found != Scrubbed::kGood) log::info("blobs.scrubbed", "digest={} found={}", digest.str(), name(*found));
  co_return found;
}

net::Task<Scrubbed> Replicas::scrub_locked(Digest digest, Orphans orphans) {
  KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
  KR_CO_TRY(auto found, co_await metadata_.blobs.get(digest));
  auto bytes = co_await file_pool_.run([this, digest] { return store_.size_of(digest); });
  if (!bytes && bytes.error().code != Code::kNotFound) co_return std::unexpected(std::move(bytes).error());
  if (!found.row) {
    if (!bytes) co_return Scrubbed::kGood;
    if (orphans == Orphans::kStay) co_return Scrubbed::kWaits;
    if (orphans == Orphans::kReturn) co_return Scrubbed::kReturned;
    KR_CO_CHECK(co_await remove_file(digest));
    co_return Scrubbed::kOrphan;
  }
  if (!found.readable() && !bytes) co_return Scrubbed::kGood;
  // The commit may be among the writes that were lost with the quorum.
  if (!found.readable()) co_return orphans == Orphans::kReturn ? Scrubbed::kReturned : Scrubbed::kWaits;
  const metadata::BlobRow& row = *found.row;
  const metadata::Holder* const named = row.holder(store_.id());
  if (bytes && *bytes != row.size) {
    log::error("blobs.wrong_size", "digest={} bytes={} of={} what=\"renamed the file to *.damaged\"", digest.str(), *bytes, row.size);
    KR_CO_CHECK(co_await file_pool_.run([this, digest] { return store_.set_aside(digest); }));
    bytes = fail(Code::kNotFound, "");
  }
  if (!bytes) {
    if (named == nullptr || named->suspect) co_return Scrubbed::kGood;
    auto forgotten = co_await forget_missing(digest);
    co_return forgotten;
  }
  if (named != nullptr && !named->suspect) co_return Scrubbed::kGood;
  auto ring = ring_.get();
  const std::vector<std::string> owners = ring->owners(digest, options_.max_replica);
  const bool is_owner = std::ranges::find(owners, options_.self) != owners.end();
  const bool only_copy = std::ranges::none_of(row.holders, [&](const auto& holder) { return !holder.suspect; });
  if (is_owner || only_copy) co_return Scrubbed::kEntered;
  auto left = co_await let_go_locked(digest, row, std::move(ring));
  if (left) co_return Scrubbed::kLeft;
  const Code code = left.error().code;
  if (code == Code::kUnavailable || code == Code::kConflict || code == Code::kOutcomeUnknown) co_return Scrubbed::kWaits;
  co_return std::unexpected(std::move(left).error());
}

net::Task<void> Replicas::replace_corrupt(Digest digest, std::function<bool()> is_same_file) {
  {
    KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
    KR_CO_CHECK(co_await file_pool_.run([&]() -> Result<> {
      if (!is_same_file()) return {};
      KR_CHECK(store_.set_aside(digest));
      events::record("blob_damaged", digest.str(), fmt::format("the copy on {} is corrupt and was set aside", options_.self));
      counters().repairs.add();
      return {};
    }));
  }
  co_return co_await ensure_local(digest);
}

/// The record names this store and the file is not there. While nobody else has the blob it stays named, as suspect.
net::Task<Scrubbed> Replicas::forget_missing(Digest digest) {
  log::error("blobs.file_missing", "digest={} what=\"the replica is missing from this disk and will be restored from another node\"", digest.str());
  events::record("blob_missing", digest.str(), fmt::format("the copy on {} is missing", options_.self));
  auto lost = co_await metadata_.blobs.lost(digest, store_.id(), static_cast<std::uint32_t>(owners_count()));
  if (lost) co_return Scrubbed::kMissing;
  if (lost.error().code != Code::kConflict) co_return std::unexpected(std::move(lost).error());
  KR_CO_CHECK(co_await metadata_.blobs.suspect(digest, store_.id()));
  co_return Scrubbed::kSuspect;
}

}  // namespace kraken::blobs
