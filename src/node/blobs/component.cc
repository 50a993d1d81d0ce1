#include "src/node/blobs/component.h"

#include <algorithm>

#include "src/base/hex.h"
#include "src/base/memory_limit.h"
#include "src/base/rng.h"

namespace kraken::blobs {

namespace {

std::vector<std::string> responding_first(const std::vector<std::string>& labels, const Options& options) {
  std::vector<std::string> responding, silent;
  for (const std::string& label : labels) (options.responds(label) ? responding : silent).push_back(label);
  responding.append_range(silent);
  return responding;
}

}  // namespace

Resources::Resources(Options settings, const ring::CurrentRing& current_ring, blob::Store& files,
                     metadata::Client& client, Peers& other_nodes, net::Loops& loops)
    : options(std::move(settings)),
      ring(current_ring),
      store(files),
      metadata(client),
      peers(other_nodes),
      large_buffers(std::make_shared<LargeBuffers>(LargeBuffers::count_for(options.threads, memory_limit()))),
      ingest_pool(options.threads, options.ingest_queue, "ingest"),
      file_pool(std::max<std::size_t>(options.threads, 4), 4096, "blobs", 1) {
  for (std::size_t i = 0; i < loops.size(); ++i) scopes.emplace_back(loops.at(i).executor());
}

Resources::~Resources() {
  while (const std::size_t count = *open_uploads) open_uploads->wait(count);
}

std::string Component::new_name() {
  std::array<std::byte, 16> bytes{};
  random_bytes(bytes);
  return to_hex(std::span(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()));
}

std::uint64_t Component::blob_bytes_max() const {
  std::uint64_t longest = 0;
  for (const auto& [size, length] : options_.piece_lengths.table()) longest = std::max(longest, length);
  return longest * kPiecesMax;
}

std::shared_ptr<blob::Upload> Component::shared(std::unique_ptr<blob::Upload> upload) {
  ++*resources_.open_uploads;
  return {upload.release(), [&pool = ingest_pool_, count = resources_.open_uploads](blob::Upload* ended) {
            if (!pool.post([ended] { delete ended; })) delete ended;
            if (--*count == 0) count->notify_all();
          }};
}

net::Task<void> Component::remove_file(Digest digest) {
  return remove_files({digest}, [this, digest] {
    const auto removed = store_.remove(digest);
    return !removed && removed.error().code == Code::kNotFound ? Result<>() : removed;
  });
}

net::Task<void> Component::remove_files(std::vector<Digest> digests, std::function<Result<>()> unlink, net::Lane lane) {
  const StopSeeding& stop_seeding = resources_.stop_seeding;
  // First, so that the pool and not the seeder's loop spends the time that freeing a large file takes.
  if (stop_seeding) KR_CO_CHECK(co_await stop_seeding(digests));
  KR_CO_CHECK(co_await file_pool_.run(std::move(unlink), lane));
  // A peer may have asked for one of them in between.
  if (stop_seeding) KR_CO_CHECK(co_await stop_seeding(std::move(digests)));
  co_return Result<>();
}

Ingest Component::ingest_into(std::shared_ptr<blob::Upload> upload, std::shared_ptr<void> lease) {
  return {.pool = ingest_pool_,
          .large_buffers = resources_.large_buffers,
          .upload = std::move(upload),
          .lease = std::move(lease),
          .grown = {},
          .span_bytes = options_.buffer_bytes,
          .bytes_max = blob_bytes_max()};
}

net::Task<std::shared_ptr<const CachedMetaInfo>> Component::metainfo(Digest digest) {
  // A blob that is collected and pushed again gets today's piece length, so any other may be outdated.
  auto cached = metainfo_cache_.get(digest);
  if (cached && cached->metainfo.piece_length == options_.piece_lengths.of(cached->metainfo.length)) co_return cached;
  auto read = co_await metadata_.blobs.get_metainfo(digest);
  if (cached && (!read || read->piece_length == cached->metainfo.piece_length)) co_return cached;
  KR_CO_TRY(auto found, std::move(read));
  co_return metainfo_cache_.put(std::move(found));
}

std::vector<std::string> Component::candidates(const Digest& digest, const metadata::BlobRow& row) const {
  std::vector<std::string> labels;
  const auto add = [&](const std::string& label) {
    if (label != options_.self && !std::ranges::contains(labels, label)) {
      labels.push_back(label);
    }
  };
  for (const metadata::Holder& holder : row.holders) {
    if (!holder.suspect) add(holder.label);
  }
  for (const std::string& label : owners(digest)) add(label);
  for (const metadata::Holder& holder : row.holders) add(holder.label);
  return responding_first(labels, options_);
}

std::vector<std::string> Component::fetchers(const Digest& digest) const {
  std::vector<std::string> labels = responding_first(ring_.get()->order(digest.shard_id()), options_);
  labels.resize(std::min(labels.size(), options_.max_replica + 1));
  return labels;
}

}  // namespace kraken::blobs
