#include "src/node/blobs/backends/backing.h"

#include <algorithm>
#include <set>

#include "src/base/log.h"
#include "src/node/blobs/backends/proof.h"
#include "src/node/blobs/mutants.h"

namespace kraken::blobs {
namespace {

using metadata::state::BlobUser;

std::unexpected<Error> must_stay(const Digest& digest, std::string_view reason) {
  return fail(Code::kConflict, "cannot evict blob {}: {}", digest, reason);
}

std::vector<BlobUser> without_recovered(std::vector<BlobUser> users) {
  std::erase_if(users, [](const BlobUser& user) { return user.repository.str() == kRecoveredRepository; });
  return users;
}

/// The durable backends that the blob's users rely on. Empty: they only cache it.
Result<std::set<std::string>> required_backends(const backend::Backends& backends, const Digest& digest,
                                                const metadata::BlobRow& row, const std::vector<BlobUser>& users) {
  std::set<std::string> required;
  for (const BlobUser& user : users) {
    const backend::Place* const place = backends.for_blobs(user.repository.str());
    if (place != nullptr && !place->is_written && !user.has_pushed) continue;
    if (place == nullptr || !place->is_durable() || !std::ranges::binary_search(row.backends, place->name))
      return must_stay(digest, user.repository.str() + " has no durable copy of it");
    required.insert(place->name);
  }
  if (!users.empty()) return required;
  for (const std::string& name : row.backends)
    if (const backend::Place* const place = backends.named(name); place != nullptr && place->is_durable())
      required.insert(name);
  return required;
}

/// False: the object is missing or differs. An archived object passes `stat`, and fails when it is opened.
net::Task<bool> serves(const backend::Place& place, Digest digest, std::uint64_t bytes) {
  const std::string key = place.layout.blob("", digest);
  const auto object = co_await place.backend->stat(key);
  if (!object && object.error().code != Code::kNotFound) co_return std::unexpected(object.error());
  if (!object || object->bytes != bytes || (object->digest && object->digest != digest)) co_return false;
  KR_CO_CHECK(co_await place.backend->open(key, 0));
  co_return true;
}

/// For a cached blob whose record lacks the marker: it never had one, or a pushed image has referenced the blob since.
net::Task<void> mark_cached(const backend::Backends& backends, metadata::Client& metadata, Digest digest,
                            std::vector<BlobUser> users) {
  if (users.empty()) co_return must_stay(digest, "no configured backend has it");
  const Repository& repository = users.front().repository;
  KR_CO_CHECK(co_await prove(*backends.for_blobs(repository.str()), metadata, repository, digest));
  KR_CO_CHECK(co_await metadata.blobs.backed(digest, std::string(metadata::state::kCacheMarker)));
  co_return Result<>();
}

}  // namespace

net::Task<bool> is_being_purged(const backend::Place& place, metadata::Client& metadata, Digest digest) {
  if (!place.purges) co_return false;
  KR_CO_TRY(const auto task, co_await metadata.blobs.get_purge(digest, place.name));
  co_return task.has_value();
}

net::Task<void> note_source(const backend::Place& place, metadata::Client& metadata, Digest digest) {
  if (!place.is_written) {
    // Refused if a pushed manifest references the blob.
    KR_CO_CHECK(co_await metadata.propose(metadata::state::Backed{digest, std::string(metadata::state::kCacheMarker)}));
    co_return Result<>();
  }
  if (place.has_shadow) co_return Result<>();
  // An earlier record of the blob may have been collected while the bytes came.
  KR_CO_TRY(const bool is_going, co_await is_being_purged(place, metadata, digest));
  if (is_going) co_return Result<>();
  if (place.purges) KR_CO_CHECK(co_await place.backend->stat(place.layout.blob("", digest)));
  KR_CO_CHECK(co_await metadata.blobs.backed(digest, place.name));
  co_return Result<>();
}

net::Task<bool> bring(const backend::Place& place, metadata::Client& metadata, backend::File file) {
  KR_CO_TRY(const bool is_going, co_await is_being_purged(place, metadata, file.digest));
  if (is_going) co_return fail(Code::kPending, "blob {} is still being deleted from {}", file.digest, place.title());
  const std::string key = place.layout.blob("", file.digest);
  const auto there = co_await place.backend->stat(key);
  if (!there && there.error().code != Code::kNotFound) co_return std::unexpected(there.error());
  const bool is_proved = there && there->bytes == file.bytes && there->digest == file.digest;
  const bool is_taken = is_proved || (there && mutant(Mutant::kThereIsProof));
  if (!is_taken) {
    const auto written = co_await place.backend->write(key, file);
    if (!written && !mutant(Mutant::kUnansweredIsBacked)) co_return std::unexpected(written.error());
  }
  KR_CO_CHECK(co_await metadata.blobs.backed(file.digest, place.name));
  co_return !is_taken;
}

Result<> may_leave(const Digest& digest, const metadata::BlobFound& found, const StoreId& store, Evictable what) {
  if (!found.readable()) return fail(Code::kNotFound, "blob {} not found", digest);
  const metadata::BlobRow& row = *found.row;
  if (row.holder(store) == nullptr) return must_stay(digest, "this node is not a holder");
  if (row.size <= kSmallBlobBytes && !(what.small && row.is_cached())) return must_stay(digest, "it is too small");
  if (!(row.has_durable_backend() ? what.durable : what.cached)) return must_stay(digest, "no durable backend has it");
  return {};
}

bool has_upstream(const backend::Backends& backends) {
  return std::ranges::any_of(backends.places(), [](const auto& place) { return !place->is_written; });
}

net::Task<bool> can_get_back(const backend::Backends& backends, metadata::Client& metadata, Digest digest,
                             metadata::BlobRow row, metadata::Read read) {
  KR_CO_TRY(const auto all, co_await metadata.blobs.get_users(digest, {}, false, read));
  if (all.size() >= metadata::state::kBlobUsersMax) co_return false;
  const std::vector<BlobUser> users = without_recovered(all);
  const auto required = required_backends(backends, digest, row, users);
  co_return required.has_value() && (!required->empty() || !users.empty() || row.is_cached());
}

net::Task<Left> leave_to_backend(const backend::Backends& backends, metadata::Client& metadata, Digest digest,
                                 StoreId store, Evictable what) {
  namespace state = metadata::state;
  KR_CO_TRY(const auto found, co_await metadata.blobs.get(digest));
  KR_CO_CHECK(may_leave(digest, found, store, what));
  const metadata::BlobRow& row = *found.row;
  KR_CO_TRY(const auto all, co_await metadata.blobs.get_users(digest));
  if (all.size() >= state::kBlobUsersMax) {
    log::warn("blobs.not_evicted", "digest={} error=\"{} or more repositories use it\"", digest, all.size());
    co_return must_stay(digest, "too many repositories use it");
  }
  const std::vector<BlobUser> users = without_recovered(all);

  KR_CO_TRY(auto required, required_backends(backends, digest, row, users));
  for (const std::string& name : required) {
    if (mutant(Mutant::kLeavesUnasked)) break;
    const backend::Place* const place = backends.named(name);
    const auto is_served = co_await serves(*place, digest, row.size);
    if (!is_served) co_return std::unexpected(Error(is_served.error()).within(place->title()));
    if (*is_served) continue;
    log::warn("blobs.lost_by_backend", "digest={} backend={} what=\"writing the blob to the backend again\"", digest,
              name);
    KR_CO_CHECK(co_await metadata.blobs.unbacked(digest, name));
    co_return Left{.bytes = 0, .lost_by = place};
  }
  if (required.empty()) {
    if (!what.cached) co_return must_stay(digest, "no configured durable backend has it");
    if (!row.is_cached()) KR_CO_CHECK(co_await mark_cached(backends, metadata, digest, users));
    required.emplace(state::kCacheMarker);
  }

  const state::Evict command{digest, store, row.generation, all, {required.begin(), required.end()}};
  KR_CO_TRY(const auto outcome, co_await metadata.propose(command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "eviction of " + digest.str()));
  co_return Left{.bytes = row.size, .lost_by = nullptr};
}

}  // namespace kraken::blobs
