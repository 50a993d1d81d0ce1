#include "consensus/group/runtime/snapshot_files.h"

#include <fcntl.h>
#include <unistd.h>

#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20;
constexpr std::size_t kRowBytesMax = std::size_t{16} << 20;

std::filesystem::path manifest_path(const std::filesystem::path& folder) { return folder / "manifest"; }

Result<> make_anew(const std::filesystem::path& folder) {
  std::error_code ec;
  std::filesystem::remove_all(folder, ec);
  return file::make_folders(folder);
}

}  // namespace

std::filesystem::path table_path(const std::filesystem::path& folder, std::size_t file) {
  return folder / fmt::format("{:06}.table", file);
}

Result<SnapshotManifest> build_snapshot(const kv::View& view, ShardId shard, const raft::SnapMeta& meta,
                                        const std::filesystem::path& folder, std::size_t file_bytes) {
  KR_CHECK(make_anew(folder));
  return export_tables(view, shard, meta, file_bytes, [&](std::size_t number, std::string_view table) -> Result<> {
    KR_TRY(const UniqueFd fd, file::open(table_path(folder, number), O_WRONLY | O_CREAT | O_TRUNC, 0600));
    return file::write_at(fd.get(), table, 0);
  });
}

Result<SnapshotIntake> SnapshotIntake::open(const std::filesystem::path& folder, const SnapshotManifest& manifest) {
  SnapshotIntake intake(folder, manifest);
  const std::string encoded = encode(manifest);
  const auto kept = file::read_all(manifest_path(folder), encoded.size() + 1);
  if (kept && *kept == encoded) {
    KR_CHECK(intake.resume());
    return intake;
  }
  KR_CHECK(make_anew(folder));
  KR_CHECK(file::replace(manifest_path(folder), encoded, 0600));
  KR_CHECK(file::sync_folder(folder.parent_path()));
  return intake;
}

Result<> SnapshotIntake::resume() {
  std::string piece(kReadBytes, '\0');
  for (; position_.file < manifest_.files.size(); ++position_.file, position_.offset = 0) {
    auto fd = file::open(table_path(folder_, position_.file), O_RDWR);
    if (!fd) {
      if (fd.error().code == Code::kNotFound) return {};
      return std::unexpected(std::move(fd).error());
    }
    hash_ = Sha256();
    for (;;) {
      KR_TRY(const std::size_t got, file::read_at(fd->get(), piece, position_.offset));
      if (got == 0) break;
      hash_.update(std::string_view(piece).substr(0, got));
      position_.offset += got;
    }
    const SnapshotManifest::File& wanted = manifest_.files[position_.file];
    if (position_.offset < wanted.bytes) {
      // A power cut may have left anything in it; its digest will tell.
      fd_ = std::move(*fd);
      return {};
    }
    if (position_.offset == wanted.bytes && hash_.finish() == wanted.digest) continue;
    ::unlink(table_path(folder_, position_.file).c_str());
    position_.offset = 0;
    return {};
  }
  return {};
}

Result<> SnapshotIntake::append(Position at, std::string_view bytes) {
  if (complete() || at != position_) return fail(Code::kProtocol, "snapshot: received table {} at offset {}, expected table {} at offset {}", at.file, at.offset, position_.file, position_.offset);
  const SnapshotManifest::File& wanted = manifest_.files[position_.file];
  if (bytes.size() > wanted.bytes - position_.offset) return fail(Code::kProtocol, "snapshot: table {} is longer than its declared size", at.file);
  if (position_.offset == 0) {
    KR_TRY(fd_, file::open(table_path(folder_, position_.file), O_RDWR | O_CREAT | O_TRUNC, 0600));
    hash_ = Sha256();
  }
  KR_CHECK(file::write_at(fd_.get(), bytes, position_.offset));
  hash_.update(bytes);
  position_.offset += bytes.size();
  return position_.offset == wanted.bytes ? finish_table() : Result<>{};
}

Result<> SnapshotIntake::finish_table() {
  if (hash_.finish() != manifest_.files[position_.file].digest) {
    ::unlink(table_path(folder_, position_.file).c_str());
    fd_.reset();
    position_.offset = 0;
    return fail(Code::kDigestMismatch, "snapshot: digest mismatch in table {}", position_.file);
  }
  KR_CHECK(file::sync(fd_.get()));
  fd_.reset();
  position_ = {.file = position_.file + 1, .offset = 0};
  if (complete()) KR_CHECK(file::sync_folder(folder_));
  return {};
}

Result<std::unique_ptr<kv::ShardImport>> SnapshotIntake::import(kv::Store& store) const {
  return import_tables(manifest_, store, [this](std::size_t number) { return file::read_all(table_path(folder_, number), kSnapshotFileBytesMax + kRowBytesMax); });
}

Result<> remove_stale_snapshots(const std::filesystem::path& folder, const kv::View& view) {
  std::error_code ec;
  std::vector<std::filesystem::path> stale;
  for (const auto& entry : std::filesystem::directory_iterator(folder, ec)) {
    const auto bytes = file::read_all(manifest_path(entry.path()), std::size_t{16} << 20);
    const auto manifest = bytes ? decode_manifest(*bytes) : Result<SnapshotManifest>(std::unexpected(bytes.error()));
    if (manifest) {
      KR_TRY(const AppliedState applied, load_applied(view, manifest->shard));
      if (applied.index < manifest->meta.index) continue;
    }
    stale.push_back(entry.path());
  }
  for (const std::filesystem::path& one : stale) {
    log::info("raft.snapshot_leftover", "removing {}", one.string());
    std::filesystem::remove_all(one, ec);
  }
  return {};
}

}  // namespace kraken::group
