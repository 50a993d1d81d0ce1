// Gives a stopped node the rows of cached images whose own five blobs were evicted long ago. They share one base layer.
// tests/process/mirror/test_growth.py compares these rows with those of a real pull.
//   fill_cache --images 1000000 --repositories 20000 --base sha256:... node0/metadata
#include <CLI/CLI.hpp>

#include "src/base/clock.h"
#include "src/core/manifest.h"
#include "src/node/metadata/state/shards.h"
#include "src/node/metadata/state/tables.h"
#include "storage/kv/rocksdb/open.h"

namespace {

using namespace kraken;
using namespace metadata::state;
using kv::Family;

constexpr std::uint32_t kBlobsPerImage = 5;  // the manifest, the configuration and three layers
constexpr std::uint64_t kBlobBytes = 70'000;
constexpr std::size_t kRowsPerBatch = 5000;

struct Shape {
  std::uint32_t images = 100'000, repositories = 20'000, shards = 128;
  std::string base;
};

class Filler {
 public:
  explicit Filler(const Shape& shape)
      : shape_(shape), base_(Digest::parse(shape.base).value()), shards_(metadata::Shards::make(shape.shards).value()) {
    for (std::uint32_t i = 0; i < shape.repositories; ++i)
      repositories_.push_back(Repository::parse(fmt::format("upstream/old{}", i)).value());
    for (std::uint32_t i = 0; i < shape.images * kBlobsPerImage; ++i) digests_.push_back(Digest::of(std::to_string(i)));
  }

  Result<> fill(kv::Store& store) {
    for (std::uint32_t i = 0; i < shards_.count(); ++i) {
      shard_ = shards_.at(i);
      for (std::uint32_t repository = 0; repository < shape_.repositories; ++repository) add_repository(repository);
      for (std::uint32_t blob = 0; blob < digests_.size(); ++blob)
        if (shards_.of(digests_[blob]) == shard_) add_blob(digests_[blob], blob / kBlobsPerImage);
      add_host_pulls();
      std::ranges::sort(rows_);
      kv::Batch batch;
      for (const auto& [family, key, value] : std::exchange(rows_, {})) {
        batch.put(family, key, value);
        if (batch.operations().size() == kRowsPerBatch)
          KR_CHECK(store.write(std::exchange(batch, {}), kv::Durability::kBuffered));
      }
      KR_CHECK(store.write(batch, kv::Durability::kBuffered));
    }
    return store.flush();
  }

 private:
  template <class T>
  void put(const T& table, const T::Key& key, const T::Row& row) {
    rows_.emplace_back(table.kFamily, table.key(shard_, key), table.encode(row));
  }
  /// Different for each image, so that the rows compress no better than real ones.
  static Duration time_of(std::uint32_t image) { return Duration(std::int64_t{image} * 997); }
  RefName ref_of(std::uint32_t image) const {
    return {repositories_[image % shape_.repositories], digests_[std::size_t{image} * kBlobsPerImage],
            PushId::for_import(time_of(image))};
  }

  void add_repository(std::uint32_t number) {
    const Repository& repository = repositories_[number];
    const bool has_base = shards_.of(base_) == shard_, has_images = shards_.of(repository) == shard_;
    std::uint64_t images = 0;
    for (std::uint32_t image = number; image < shape_.images && (has_base || has_images);
         image += shape_.repositories, ++images) {
      if (has_base) add_ref(base_, ref_of(image));
      if (has_images) add_image(image);
    }
    if (has_base) put(kMembers, {base_, repository}, MemberRow());
    if (has_images) put(kUsages, {repository}, UsageRow{images, images});
  }

  void add_image(std::uint32_t image) {
    const auto [repository, manifest, push] = ref_of(image);
    const TagName tag = TagName::parse(fmt::format("v{}", image)).value();
    const Provenance cached{Origin::kCached};
    const std::uint64_t revision = image + 1;
    std::vector<Digest> references{base_};
    for (std::size_t i = 1; i < kBlobsPerImage; ++i)
      references.push_back(digests_[std::size_t{image} * kBlobsPerImage + i]);
    put(kManifests, {repository, manifest},
        ManifestRow{std::string(media_type::kOciManifest),
                    kBlobBytes,
                    references,
                    {},
                    push,
                    revision,
                    push.time,
                    false,
                    cached});
    put(kShares, {repository, manifest}, ShareRow{.is_counted_manifest = true});
    put(kTags, {repository, tag},
        TagRow{manifest, revision, push.time, false, cached, {{TagAction::kImport, revision}, revision}});
    put(kTagPulls, {repository, tag}, PulledRow{push.time});
    put(kLastPulls, {repository, manifest}, LastPullRow{now_ms_ - image});
    put(kTagsByManifest, {repository, manifest, tag}, {});
  }

  /// One host has pulled each image.
  void add_host_pulls() {
    const std::string host = "10.0.0.1";
    std::uint64_t rows = 0;
    for (std::uint32_t image = 0; image < shape_.images; ++image) {
      if (shards_.of(digests_[std::size_t{image} * kBlobsPerImage]) != shard_) continue;
      const auto [repository, manifest, push] = ref_of(image);
      put(kHostPulls, {manifest, repository, host}, HostPullRow{now_ms_ - image, fmt::format("v{}", image), rows});
      put(kPullOrder, {rows++}, PullOrderRow{push.time, manifest, repository, host});
    }
    if (rows > 0) put(kPullRecord, {}, PullRecordRow{.rows = rows, .next = rows});
  }

  void add_blob(const Digest& digest, std::uint32_t image) {
    const RefName ref = ref_of(image);
    BlobRow evicted;
    evicted.generation = image;
    put(kBlobs, {digest}, evicted);
    put(kCollections, {digest}, CollectionRow());
    put(kMembers, {digest, ref.repository}, MemberRow{ref.push.time});
    put(kMetainfos, {digest}, MetainfoRow::of({digest, kBlobBytes, 1 << 20, {crc32(digest.raw())}}));
    add_ref(digest, ref);
  }

  void add_ref(const Digest& digest, const RefName& ref) {
    put(kRefs, {digest, ref.repository, ref.manifest, ref.push}, RefRow());
  }

  const std::uint64_t now_ms_ =
      static_cast<std::uint64_t>(system_clock().wall().time_since_epoch() / std::chrono::milliseconds(1));
  const Shape shape_;
  const Digest base_;
  const metadata::Shards shards_;
  std::vector<Repository> repositories_;
  std::vector<Digest> digests_;
  kv::ShardId shard_;
  std::vector<std::tuple<Family, std::string, std::string>> rows_;
};

}  // namespace

int main(int argc, char** argv) {
  std::string directory;
  Shape shape;
  CLI::App app("Writes the rows of many cached images into a stopped node's metadata");
  app.add_option("directory", directory)->required();
  app.add_option("--base", shape.base)->required();
  app.add_option("--images", shape.images);
  app.add_option("--repositories", shape.repositories);
  app.add_option("--shards", shape.shards);
  CLI11_PARSE(app, argc, argv);
  const auto store = kv::open_rocksdb(directory, {});
  if (const auto done = store ? Filler(shape).fill(**store) : std::unexpected(store.error()); !done) {
    fmt::print(stderr, "fill_cache: {}\n", done.error().to_string());
    return 1;
  }
  fmt::print("{{\"images\":{}}}\n", shape.images);
  return 0;
}
