#include "src/blobs/backing.h"

#include "src/base/log.h"
#include "src/blobs/mutants.h"

namespace kraken::blobs {
namespace {

/// Manifests and the like: they make no room, and a pull asks for them first.
constexpr std::uint64_t kSmallBytes = 64 << 10;

/// The first of the record's backends that may have the only copy.
const backend::Place* durable_place(const backend::Backends& backends, const metadata::BlobRow& row) {
  for (const std::string& name : row.backends) {
    if (name.starts_with('~')) continue;
    if (const backend::Place* const place = backends.named(name)) return place;
  }
  return nullptr;
}

}  // namespace

net::Task<bool> is_being_purged(const backend::Place& place, metadata::Client& metadata, Digest digest) {
  if (!place.purges) co_return false;
  KR_CO_TRY(const auto task, co_await metadata.get_purge(digest, place.name));
  co_return task.has_value();
}

net::Task<void> note_source(const backend::Place& place, metadata::Client& metadata, Digest digest) {
  // An earlier record of the blob may have been collected while the bytes came.
  KR_CO_TRY(const bool is_going, co_await is_being_purged(place, metadata, digest));
  if (is_going) co_return Result<>();
  if (place.purges) KR_CO_CHECK(co_await place.backend->stat(place.layout.blob("", digest)));
  KR_CO_CHECK(co_await metadata.backed(digest, place.name));
  co_return Result<>();
}

net::Task<bool> bring(const backend::Place& place, metadata::Client& metadata, backend::File file) {
  KR_CO_TRY(const bool is_going, co_await is_being_purged(place, metadata, file.digest));
  if (is_going)
    co_return fail(Code::kPending, "blob {} is still being deleted from {}", file.digest.str(), place.title());
  const std::string key = place.layout.blob("", file.digest);
  const auto there = co_await place.backend->stat(key);
  if (!there && there.error().code != Code::kNotFound) co_return std::unexpected(there.error());
  const bool is_proved = there && there->bytes == file.bytes && there->digest == file.digest;
  const bool is_taken = is_proved || (there && mutant(Mutant::kThereIsProof));
  if (!is_taken) {
    const auto written = co_await place.backend->write(key, file);
    if (!written && !mutant(Mutant::kUnansweredIsBacked)) co_return std::unexpected(written.error());
  }
  KR_CO_CHECK(co_await metadata.backed(file.digest, place.name));
  co_return !is_taken;
}

Result<> may_leave(const Digest& digest, const metadata::BlobFound& found, const StoreId& store) {
  if (!found.readable()) return fail(Code::kNotFound, "blob {} not found", digest.str());
  const bool is_kept = found.row->holder(store) != nullptr && found.row->has_durable_backend();
  if (is_kept && found.row->size > kSmallBytes) return {};
  return fail(Code::kConflict, "cannot evict blob {}: {}", digest.str(),
              is_kept ? "the blob is too small to replicate during its upload" : "no durable backend has it");
}

net::Task<Left> leave_to_backend(const backend::Backends& backends, metadata::Client& metadata, Digest digest,
                                 StoreId store) {
  KR_CO_TRY(const auto found, co_await metadata.get_blob(digest));
  KR_CO_CHECK(may_leave(digest, found, store));
  const metadata::BlobRow& row = *found.row;
  const backend::Place* const place = durable_place(backends, row);
  if (place == nullptr)
    co_return fail(Code::kConflict, "cannot evict blob {}: its backend is not configured on this node", digest.str());
  if (!mutant(Mutant::kLeavesUnasked)) {
    const auto object = co_await place->backend->stat(place->layout.blob("", digest));
    if (!object && object.error().code != Code::kNotFound)
      co_return std::unexpected(Error(object.error()).within(place->title()));
    if (!object || object->bytes != row.size || (object->digest && object->digest != digest)) {
      log::warn("blobs.lost_by_backend", "digest={} backend={} what=\"writing the blob to the backend again\"",
                digest.str(), place->name);
      KR_CO_CHECK(co_await metadata.unbacked(digest, place->name));
      co_return Left{.bytes = 0, .lost_by = place};
    }
  }
  KR_CO_CHECK(co_await metadata.leave(digest, store, row.generation, {}));
  co_return Left{.bytes = row.size, .lost_by = nullptr};
}

}  // namespace kraken::blobs
