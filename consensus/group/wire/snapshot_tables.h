#pragma once
// The encoding of a shard's snapshot: a manifest and sorted tables. Format: docs/formats/snapshot.md.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/log_store.h"
#include "src/core/digest.h"
#include "storage/kv/store.h"

namespace kraken::group {

struct SnapshotManifest {
  struct File {
    kv::Family family{};
    std::uint64_t rows = 0;
    std::uint64_t bytes = 0;
    Digest digest;
    friend bool operator==(const File&, const File&) = default;
  };
  ShardId shard;
  raft::SnapMeta meta;
  std::string state_digest;  // of the replicated state at meta.index, where the sender knows it; else empty
  std::vector<File> files;   // families ascending, keys ascending over a family's files

  std::uint64_t bytes() const;
};
inline constexpr std::size_t kSnapshotFilesMax = 65'536;
inline constexpr std::uint64_t kSnapshotFileBytesMax = std::uint64_t{64} << 20;

std::string encode(const SnapshotManifest& manifest);
/// kProtocol for what makes no sense: it comes from a peer.
Result<SnapshotManifest> decode_manifest(std::string_view bytes);

using TableSink = std::function<Result<>(std::size_t number, std::string_view table)>;
using TableSource = std::function<Result<std::string>(std::size_t number)>;

/// Cuts the shard's rows into tables of about `file_bytes`.
Result<SnapshotManifest> export_tables(const kv::View& view, ShardId shard, const raft::SnapMeta& meta,
                                       std::size_t file_bytes, const TableSink& sink);
/// kProtocol if the rows do not match the manifest. The caller has verified the tables' digests.
Result<std::unique_ptr<kv::ShardImport>> import_tables(const SnapshotManifest& manifest, kv::Store& store,
                                                       const TableSource& source);

}  // namespace kraken::group
