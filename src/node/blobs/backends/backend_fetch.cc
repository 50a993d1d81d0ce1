// One attempt to bring a blob from a backend into the cluster. The blob is shared as soon as its size is known.

#include "src/base/integrity.h"
#include "src/base/log.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/backend_ranges.h"
#include "src/node/blobs/backends/backing.h"
#include "src/node/blobs/backends/proof.h"
#include "src/node/blobs/backends/resumed.h"
#include "src/node/blobs/backends/stall_watch.h"
#include "src/node/blobs/counters.h"

namespace kraken::blobs {
namespace {

constexpr Duration kStatAfter = std::chrono::milliseconds(700);
constexpr Duration kStatTimeout = std::chrono::seconds(10);
constexpr Duration kDistrustFor = std::chrono::hours(1);

}  // namespace

/// A fetch must neither keep a deleted image's blob from being collected, nor give the blob to another repository.
net::Task<UploadHints> BackendCache::hints_for(std::string name, Digest digest) {
  UploadHints hints{.digest = digest, .bytes = std::nullopt, .is_kept = true};
  if (auto repository = Repository::parse(name)) hints.repository = *std::move(repository);
  KR_CO_TRY(const auto needs, co_await metadata_.blobs.get_needs(digest));
  if (!needs.refs.empty() || !needs.collection || needs.collection->is_kept) co_return hints;
  hints.is_kept = false;
  if (hints.repository) co_return hints;
  KR_CO_TRY(const auto members, co_await metadata_.blobs.get_members(digest));
  for (const Repository& member : members) {
    KR_CO_TRY(const auto own, co_await metadata_.blobs.get_in(member, digest));
    if (own.readable()) hints.repository = member;
  }
  co_return hints;
}

net::Task<void> BackendCache::fetch(Fetch& fetch) {
  const backend::Place& place = *fetch.from.place;
  const Digest& digest = fetch.digest;
  const auto logged = fetches_.begin(fetch.name, digest, place.title());
  Result<> result = co_await open(fetch);
  if (result && fetch.is_duplicate()) co_return co_await await_other(fetch);
  if (result) result = co_await store(fetch);
  if (!result) {
    if (result.error().code == Code::kDigestMismatch) {
      const WallTime now = system_clock().wall();
      mismatched_.add(digest.hex(), true, now + kDistrustFor, now);
      integrity_failures("backend").add();
      log::error("blobs.wrong_in_backend", "digest={} backend={} what=\"the stored object does not match its digest\"",
                 digest, place.name);
    }
    if (fetch.session) (void)co_await uploads_.cancel_upload(fetch.session->id);  // it may be gone already
    co_return result;
  }
  const std::uint64_t bytes = fetch.session->received;
  counters().refreshed_bytes.add(static_cast<double>(bytes));
  // A continued fetch has not seen all of this backend's object.
  Result<> noted;
  if (!fetch.is_continued || !place.is_written) noted = co_await note_source(place, metadata_, digest);
  if (!noted) log::warn("blobs.refreshed_not_noted", "digest={} error=\"{}\"", digest, noted.error().detail);
  log::info("blobs.refreshed", "digest={} bytes={} backend={}", digest, bytes, place.name);
  co_return Result<>();
}

net::Task<void> BackendCache::open(Fetch& fetch) {
  const backend::Place& place = *fetch.from.place;
  KR_CO_TRY(const bool is_purged, co_await is_being_purged(place, metadata_, fetch.digest));
  if (is_purged) co_return fail(Code::kNotFound, "blob {} not found", fetch.digest);
  KR_CO_CHECK(co_await note_manifest(place, metadata_, fetch.from.name, fetch.digest));
  const StallWatch watch(scope(), place, fetch.run);
  // An upstream is asked in the repository's name, so there its response is the proof.
  if (const auto repository = Repository::parse(fetch.from.name);
      repository && place.is_written && metadata_.members_only())
    KR_CO_CHECK(co_await prove(place, metadata_, *repository, fetch.digest));
  if (copies_.has(fetch.digest) || hashes_.find(fetch.digest)) {
    const auto object = co_await place.backend->stat(fetch.key);
    if (object && object->bytes > 0) {
      KR_CO_TRY(fetch.session, co_await copies_.take_over(fetch.digest));
      fetch.is_continued = fetch.session != nullptr;
      co_return co_await begin_upload(fetch, object->bytes);
    }
  }
  net::Scope beside(co_await boost::asio::this_coro::executor);
  beside.spawn("blobs.learn_size", learn_size(fetch, kStatAfter));
  if (!place.is_written) options_.backends->on_upstream_request(fetch.name);
  auto download = co_await place.backend->open_for(fetch.name, fetch.key, 0);
  (void)co_await beside.stop();
  KR_CO_TRY(fetch.download, std::move(download));
  if (!fetch.run->fills && !fetch.download->bytes) KR_CO_CHECK(co_await learn_size(fetch, Duration::zero()));
  if (fetch.run->fills) co_return Result<>();
  co_return co_await begin_upload(fetch, fetch.download->bytes);
}

/// A download may wait long for its turn, or come without a length. Clients should get their headers all the same.
net::Task<void> BackendCache::learn_size(Fetch& fetch, Duration after) {
  KR_CO_CHECK(co_await net::sleep_for(after));
  const auto object = co_await net::with_deadline(kStatTimeout, fetch.from.place->backend->stat(fetch.key));
  if (!object || object->bytes == 0) co_return Result<>();
  co_return co_await begin_upload(fetch, object->bytes);
}

net::Task<void> BackendCache::begin_upload(Fetch& fetch, std::optional<std::uint64_t> bytes) {
  KR_CO_TRY(UploadHints hints, co_await hints_for(fetch.from.name, fetch.digest));
  hints.origin = UploadHints::Origin::kBackend;
  hints.bytes = bytes;
  hints.reserve = blob::Reserve::kHalf;
  if (bytes) hints.piece_length = options_.piece_lengths.of(*bytes);
  if (fetch.has_record) {
    KR_CO_TRY(const auto known, co_await metainfo(fetch.digest));
    hints.piece_length = known->metainfo.piece_length;
  }
  if (fetch.session) {
    hints.piece_length = fetch.session->hints.piece_length;  // the copy has sums only of such pieces
    uploads_.replace_hints(*fetch.session, std::move(hints));
  } else {
    KR_CO_TRY(fetch.session, co_await uploads_.start_internal(std::move(hints)));
  }
  if (!bytes) co_return Result<>();
  Run& run = *fetch.run;
  run.upload = fetch.session;
  if (*bytes > 0) {
    KR_CO_TRY(const auto shared, hashes_.share(fetch.session, fetch.digest));
    run.upload = shared.session;
    run.growing = shared.blob;
  }
  if (!mismatched_.find(fetch.digest.hex(), system_clock().wall()))
    run.ranges = std::make_shared<BackendRanges>(*fetch.from.place->backend, fetch.key, *bytes);
  run.fills = true;
  run.changed.notify();
  if (run.growing && resources_.join_swarm && !fetch.is_duplicate())
    uploads_.copy_through_swarm(fetch.session, fetch.name);
  co_return Result<>();
}

net::Task<void> BackendCache::store(Fetch& fetch) {
  const Session& session = *fetch.session;
  const std::uint64_t first = session.received;
  const auto reopen = [&](std::uint64_t offset) {
    return fetch.from.place->backend->open_for(fetch.name, fetch.key, first + offset);
  };
  net::Scope ranges(co_await boost::asio::this_coro::executor);
  Resumed object(reopen, std::move(fetch.download), &ranges);
  std::optional<std::uint64_t> rest = session.hints.bytes;
  if (rest) *rest -= std::min(*rest, first);
  http::BodyReader body = [&object](std::span<char> into) { return object.read(into); };
  const auto appended = co_await uploads_.append(session.id, first, rest, std::move(body), Resent::kRefuse);
  (void)co_await ranges.stop();
  KR_CO_CHECK(appended);
  KR_CO_CHECK(co_await uploads_.commit(session.id, fetch.digest));
  co_return Result<>();
}

/// The same blob is being fetched for another repository.
net::Task<void> BackendCache::await_other(Fetch& fetch) {
  fetch.download.reset();
  KR_CO_CHECK(co_await uploads_.cancel_upload(fetch.session->id));
  Session& other = *fetch.run->upload;
  for (std::uint64_t seen = other.grown.version(); !other.abandoned; seen = other.grown.version())
    KR_CO_CHECK(co_await other.grown.wait(seen, options_.upload_ttl));
  KR_CO_TRY(const auto found, co_await metadata_.blobs.get(fetch.digest));
  if (!found.readable() || found.row->holders.empty())
    co_return fail(Code::kUnavailable, "a concurrent fetch of blob {} has failed", fetch.digest);
  if (auto repository = Repository::parse(fetch.from.name))
    KR_CO_CHECK(co_await metadata_.blobs.mount(*std::move(repository), fetch.digest));
  co_return Result<>();
}

}  // namespace kraken::blobs
