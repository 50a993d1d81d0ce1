#include "consensus/group/wire/snapshot_tables.h"

#include <numeric>

#include "consensus/group/mutants.h"
#include "src/base/codec.h"

namespace kraken::group {
namespace {

constexpr std::uint8_t kTablesVersion = 1;

/// One table after the other, while rows come in order.
class TableWriter {
 public:
  TableWriter(const TableSink& sink, std::size_t file_bytes, SnapshotManifest& manifest)
      : sink_(sink), file_bytes_(file_bytes), manifest_(manifest) {}

  Result<> add(kv::Family family, std::string_view key, std::string_view value) {
    if (buffer_rows_ > 0 && (family != family_ || buffer_.size() >= file_bytes_)) KR_CHECK(close());
    family_ = family;
    buffer_ += Writer().bytes(key).bytes(value).str();
    ++buffer_rows_;
    return {};
  }

  Result<> close() {
    if (buffer_rows_ == 0) return {};
    if (manifest_.files.size() == kSnapshotFilesMax)
      return fail(Code::kTooLarge, "snapshot: more than {} tables", kSnapshotFilesMax);
    KR_CHECK(sink_(manifest_.files.size(), buffer_));
    manifest_.files.push_back(
        {.family = family_, .rows = buffer_rows_, .bytes = buffer_.size(), .digest = Digest::of(buffer_)});
    buffer_.clear();
    buffer_rows_ = 0;
    return {};
  }

 private:
  const TableSink& sink_;
  const std::size_t file_bytes_;
  SnapshotManifest& manifest_;
  kv::Family family_{};
  std::string buffer_;
  std::uint64_t buffer_rows_ = 0;
};

}  // namespace

std::uint64_t SnapshotManifest::bytes() const {
  return std::accumulate(files.begin(), files.end(), std::uint64_t{0},
                         [](std::uint64_t sum, const File& file) { return sum + file.bytes; });
}

std::string encode(const SnapshotManifest& manifest) {
  Writer out;
  out.u8(kTablesVersion)
      .u16(manifest.shard.value())
      .u64(manifest.meta.snap_id)
      .u64(raft::raw(manifest.meta.index))
      .u64(raft::raw(manifest.meta.term));
  out.bytes(*raft::encode_conf(manifest.meta.conf))
      .bytes(manifest.state_digest)
      .u32(static_cast<std::uint32_t>(manifest.files.size()));
  for (const SnapshotManifest::File& file : manifest.files)
    out.u8(static_cast<std::uint8_t>(file.family)).u64(file.rows).u64(file.bytes).raw(file.digest.raw());
  return std::move(out).take();
}

Result<SnapshotManifest> decode_manifest(std::string_view bytes) {
  Reader in(bytes);
  if (const std::uint8_t version = in.u8(); version != kTablesVersion)
    return fail(Code::kProtocol, "snapshot manifest: unsupported version {} (this binary uses {})", version,
                kTablesVersion);
  SnapshotManifest manifest;
  manifest.shard = ShardId{in.u16()};
  manifest.meta.snap_id = in.u64();
  manifest.meta.index = raft::Index{in.u64()};
  manifest.meta.term = raft::Term{in.u64()};
  const auto conf = raft::decode_conf(in.bytes());
  manifest.state_digest = in.bytes();
  const std::uint32_t count = in.count(1 + 8 + 8 + 32);
  if (!in.ok() || !conf || count > kSnapshotFilesMax || manifest.state_digest.size() > 64)
    return fail(Code::kProtocol, "snapshot manifest: malformed");
  manifest.meta.conf = *conf;
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::uint8_t family = in.u8();
    SnapshotManifest::File file{.family = {}, .rows = in.u64(), .bytes = in.u64(), .digest = {}};
    const std::string_view raw = in.raw(32);
    if (!in.ok() || family == 0 || family >= kv::kFamilies || file.bytes == 0 || file.bytes > kSnapshotFileBytesMax ||
        file.rows == 0 || file.rows > file.bytes)
      return fail(Code::kProtocol, "snapshot manifest: table {} is invalid", i);
    file.family = kv::family_at(family);
    file.digest = *Digest::from_raw(raw);
    if (!manifest.files.empty() && file.family < manifest.files.back().family)
      return fail(Code::kProtocol, "snapshot manifest: families are not in order");
    manifest.files.push_back(file);
  }
  KR_CHECK(in.finish("snapshot manifest"));
  return manifest;
}

Result<SnapshotManifest> export_tables(const kv::View& view, ShardId shard, const raft::SnapMeta& meta,
                                       std::size_t file_bytes, const TableSink& sink) {
  KR_TRY(const AppliedState applied, load_applied(view, shard));
  SnapshotManifest manifest{.shard = shard, .meta = meta, .state_digest = applied.digest.hex(), .files = {}};
  TableWriter writer(sink, file_bytes, manifest);
  Result<> written;
  KR_CHECK(kv::export_shard(view, shard, [&](kv::Family family, std::string_view key, std::string_view value) {
    if (mutant(Mutant::kSnapshotMissesFamily) && family == kv::Family::kTask) return true;
    written = writer.add(family, key, value);
    return written.has_value();
  }));
  KR_CHECK(std::move(written));
  KR_CHECK(writer.close());
  return manifest;
}

Result<std::unique_ptr<kv::ShardImport>> import_tables(const SnapshotManifest& manifest, kv::Store& store,
                                                       const TableSource& source) {
  KR_TRY(std::unique_ptr<kv::ShardImport> import, store.begin_import(manifest.shard));
  std::string applied;
  const std::string key_of_applied = applied_key(manifest.shard);
  for (std::size_t i = 0; i < manifest.files.size(); ++i) {
    const SnapshotManifest::File& wanted = manifest.files[i];
    KR_TRY(const std::string table, source(i));
    Reader in(table);
    std::uint64_t rows = 0;
    for (; !in.empty(); ++rows) {
      const std::string_view key = in.bytes();
      const std::string_view value = in.bytes();
      if (!in.ok()) return fail(Code::kProtocol, "snapshot: malformed row {} of table {}", rows, i);
      if (auto added = import->add(wanted.family, key, value); !added)
        return fail(Code::kProtocol, "snapshot: {}", added.error().detail);
      if (wanted.family == kv::Family::kSession && key == key_of_applied) applied = value;
    }
    if (rows != wanted.rows)
      return fail(Code::kProtocol, "snapshot: table {} has {} rows, expected {}", i, rows, wanted.rows);
  }
  KR_TRY(const AppliedState state, decode_applied(applied));
  if (state.index != manifest.meta.index || state.term != manifest.meta.term)
    return fail(Code::kProtocol, "snapshot: the last index is {}, expected {}", raft::raw(state.index),
                raft::raw(manifest.meta.index));
  if (!manifest.state_digest.empty() && state.digest.hex() != manifest.state_digest)
    return fail(Code::kProtocol, "snapshot: the state digest is {}, expected {}", state.digest.hex(),
                manifest.state_digest);
  return import;
}

}  // namespace kraken::group
