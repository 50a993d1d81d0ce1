#include "src/node/offline/inspect_files.h"

#include "consensus/group/identity.h"
#include "consensus/group/log_store.h"
#include "src/node/blobs/upkeep/file_hasher.h"
#include "src/node/metadata/state/shards.h"
#include "src/node/metadata/state/tables.h"
#include "storage/blob/layout.h"

namespace kraken::offline {
namespace {

namespace fs = std::filesystem;
namespace state = metadata::state;

struct FileChecker {
  const kv::View& view;
  const fs::path& root;
  const FileQuery& query;
  metadata::Shards shards;
  StoreId store;
  FileCheck result = {};

  Result<> check_directory(const fs::path& directory) {
    std::error_code error;
    for (fs::directory_iterator entry(directory, error), end; !error && entry != end; entry.increment(error))
      KR_CHECK(check_file(entry->path()));
    if (error && error.value() != ENOENT) result.problems.push_back({"unreadable", directory, error.message()});
    return {};
  }

  Result<> check_file(const fs::path& path) {
    const auto digest = Digest::from_hex(path.stem().string());
    const fs::path blob = digest ? blob::blob_path(root, *digest) : fs::path();
    if (path == blob && query.hashes) hash(path, *digest);
    if (!query.finds_orphans || path.extension() == ".damaged") return {};
    if (path == blob) return check_record(path, *digest);
    std::error_code error;
    if (path != blob.string() + ".midstates" || !fs::exists(blob, error))
      result.problems.push_back({"file_orphan", path, "it belongs to no blob"});
    return {};
  }

  void hash(const fs::path& path, const Digest& digest) {
    Result<std::size_t> read;
    for (blobs::FileHasher hasher(path, digest); read && !hasher.is_done(); result.hashed_bytes += read.value_or(0))
      read = hasher.step();
    if (!read && read.error().code == Code::kNotFound) return;  // deleted since it was listed
    ++result.hashed_files;
    if (!read)
      result.problems.push_back(
          {read.error().code == Code::kCorrupt ? "file_corrupt" : "unreadable", digest.str(), read.error().detail});
  }

  Result<> check_record(const fs::path& path, const Digest& digest) {
    const kv::ShardId shard = shards.of(digest);
    KR_TRY(const auto replica, view.get(kv::Family::kSession, group::applied_key(shard)));
    KR_TRY(const auto bytes, view.get(state::kBlobs.kFamily, state::kBlobs.key(shard, {digest})));
    if (!replica) {
      ++result.remote_files;
    } else if (!bytes) {
      result.problems.push_back({"file_orphan", path, "the blob has no record"});
    } else if (const auto record = state::kBlobs.decode(*bytes);
               record && record->readable() && record->holder(store) == nullptr) {
      result.problems.push_back({"file_orphan", path, "the blob's record does not list this node"});
    }
    return {};
  }
};

}  // namespace

Result<FileCheck> check_files(const kv::View& view, const fs::path& blobs, const FileQuery& query) {
  if (blobs.empty()) return fail(Code::kInvalidArgument, "to check the files, pass blobs.path as --blobs");
  KR_TRY(const auto node, group::load_identity(view));
  if (!node.identity) return fail(Code::kNotFound, "this node has never started");
  KR_TRY(const auto shards, metadata::Shards::make(node.identity->shards));
  KR_TRY(const StoreId store, blob::read_store_id(blobs));
  FileChecker checker{view, blobs, query, shards, store};
  const MonotonicTime until = system_clock().monotonic() + std::chrono::seconds(3);
  for (unsigned prefix = query.from; prefix <= UINT16_MAX && !checker.result.next; ++prefix) {
    const fs::path parent = blobs / fmt::format("{:02x}", prefix >> 8);
    KR_CHECK(checker.check_directory(parent / fmt::format("{:02x}", prefix & 0xff)));
    if (std::error_code error; !fs::exists(parent, error)) prefix |= 0xff;
    if (prefix < UINT16_MAX &&
        (system_clock().monotonic() > until || checker.result.problems.size() >= ShardCheck::kProblemsMax))
      checker.result.next = static_cast<std::uint16_t>(prefix + 1);
  }
  return std::move(checker.result);
}

}  // namespace kraken::offline
