#include "src/node/blobs/reading/piece_hashes.h"

namespace kraken::blobs {
namespace {

constexpr std::uint64_t kRehashStepBytes = 16 << 20;

/// Publishes the hashes of the first `pieces`. On the pool.
Result<> publish_until(HashFeed& feed, TorrentInfo update, const blob::MidstateLog& log, std::uint32_t pieces) {
  update.first = std::max(feed.hashes(), 1U) - 1;
  KR_TRY(update.hashes, log.hashes(update.metainfo, update.first, pieces));
  return feed.publish(std::move(update));
}

}  // namespace

net::Task<TorrentInfo> PieceHashes::of_stored(Digest digest, HashQuery query) {
  KR_CO_TRY(const auto known, co_await metainfo(digest));
  TorrentInfo info{.metainfo = known->metainfo, .hashes = known->hashes};
  if (info.is_hashed()) co_return info.after(query.known);
  const auto read = [&] {
    if (const auto log = store_.open_midstates(digest))
      info.hashes = log->hashes(info.metainfo, 0, info.metainfo.piece_count()).value_or(std::vector<PieceHash>());
    return store_.size_of(digest);
  };
  KR_CO_CHECK(co_await file_pool_.run(read, net::Lane::kRead));
  if (info.is_hashed()) {
    metainfo_cache_.put(info.metainfo, info.hashes);
    co_return info.after(query.known);
  }
  const auto feed = rehashing_.start(scope(), digest, std::bind_front(&PieceHashes::run_rehash, this, info.metainfo));
  if (feed->ended) KR_CO_CHECK(feed->result);
  co_return co_await feed->read(query);
}

net::Task<void> PieceHashes::run_rehash(MetaInfo metainfo, std::shared_ptr<HashFeed> feed) {
  const auto hashed = co_await rehash(metainfo, *feed);
  if (!hashed) feed->end(hashed.error());
  if (!hashed && hashed.error().code == Code::kCorrupt) replicas_.damaged(metainfo.digest);
  co_return Result<>();
}

net::Task<void> PieceHashes::rehash(const MetaInfo& metainfo, HashFeed& feed) {
  const Digest& digest = metainfo.digest;
  KR_CO_TRY(const auto layout,
            TorrentInfo::growing(digest, metainfo.length, metainfo.piece_length, {digest, options_.self}));
  KR_CO_TRY(const blob::Blob file, co_await file_pool_.run([&] { return store_.open_blob(digest); }));
  blob::MidstateLog log(store_.temporary_directory() / new_name());
  BlobHasher hasher(std::make_shared<Midstates>(0), [&log](const Sha256State& state) { log.append(state); });
  const auto step = [&]() -> Result<> {
    const std::uint64_t end = std::min(hasher.bytes() + kRehashStepBytes, metainfo.length);
    KR_CHECK(store_.verify(file, metainfo, hasher.bytes(), end - hasher.bytes()));
    KR_CHECK(blob::hash_file(hasher, file.fd.get(), end));
    return end < metainfo.length ? publish_until(feed, layout, log, metainfo.piece_at(end)) : Result<>();
  };
  while (hasher.bytes() < metainfo.length) KR_CO_CHECK(co_await ingest_pool_.run(step));
  if (hasher.finish() != digest) co_return fail(Code::kCorrupt, "blob {} does not match its digest", digest);
  KR_CO_CHECK(co_await file_pool_.run([&]() -> Result<> {
    KR_TRY(const auto hashes, log.hashes(metainfo, 0, metainfo.piece_count()));
    metainfo_cache_.put(metainfo, hashes);
    return feed.publish({.metainfo = metainfo, .hashes = hashes});
  }));
  KR_CO_TRY(const auto guard, co_await locks_.acquire(digest, std::chrono::minutes(1)));
  co_return co_await file_pool_.run([&] {
    if (store_.has(digest)) log.keep_as(store_.midstates_path(digest));
    return Result<>();
  });
}

Result<PieceHashes::Shared> PieceHashes::share(std::shared_ptr<Session> session, const Digest& swarm) {
  const std::scoped_lock lock(mutex_);
  if (const auto found = shared_.find(swarm); found != shared_.end() && !found->second.session->abandoned)
    return found->second;
  const UploadHints& hints = session->hints;
  const auto blob = std::make_shared<GrowingBlob>();
  KR_TRY(blob->layout, TorrentInfo::growing(*hints.digest, *hints.bytes,
                                            hints.piece_length.value_or(options_.piece_lengths.of(*hints.bytes)),
                                            {swarm, options_.self}));
  KR_CHECK(blob->feed.publish(blob->layout));
  blob->upload = session->upload;
  const Shared& shared = shared_[swarm] = {std::move(session), blob};
  scope().spawn("blobs.share", run_shared(shared));
  return shared;
}

std::shared_ptr<GrowingBlob> PieceHashes::find(const Digest& swarm) const {
  const std::scoped_lock lock(mutex_);
  const auto found = shared_.find(swarm);
  return found == shared_.end() ? nullptr : found->second.blob;
}

net::Task<void> PieceHashes::run_shared(Shared shared) {
  const auto published = co_await publish_growth(shared);
  {
    const std::scoped_lock lock(mutex_);
    std::erase_if(shared_, [&](const auto& entry) { return entry.second.blob == shared.blob; });
  }
  shared.blob->feed.end({Code::kConflict, published ? "the blob's transfer has ended" : published.error().detail});
  co_return Result<>();
}

net::Task<void> PieceHashes::publish_growth(const Shared& shared) {
  Session& session = *shared.session;
  GrowingBlob& blob = *shared.blob;
  const MetaInfo& metainfo = blob.layout.metainfo;
  for (;;) {
    const std::uint64_t seen = session.grown.version();
    const bool has_ended = session.abandoned;
    // The last piece gets its hash only if the digest matches, so nobody can complete a wrong blob.
    const std::uint32_t pieces = session.is_as_hinted
                                     ? metainfo.piece_count()
                                     : metainfo.piece_at(std::min(session.received.load(), metainfo.length - 1));
    if (pieces > blob.feed.hashes())
      KR_CO_CHECK(co_await file_pool_.run(
          [&] { return publish_until(blob.feed, blob.layout, *blob.upload->midstate_log(), pieces); }));
    if (has_ended) co_return Result<>();
    const bool is_push = session.hints.origin == UploadHints::Origin::kPush && !session.complete;
    const auto waited = co_await session.grown.wait(seen, kPusherSilenceMax);
    if (!waited && (is_push || waited.error().code == Code::kCancelled)) co_return waited;
  }
}

}  // namespace kraken::blobs
