#include "src/node/offline/inspect_check.h"

#include <algorithm>

#include "consensus/group/identity.h"
#include "consensus/group/log_store.h"
#include "src/base/hex.h"
#include "src/node/metadata/state/shard_rows.h"
#include "src/node/metadata/state/shards.h"
#include "storage/blob/layout.h"

namespace kraken::offline {
namespace {

namespace state = metadata::state;

class ReferenceChecker {
 public:
  ReferenceChecker(const kv::View& view, metadata::Shards shards, kv::ShardId shard, std::filesystem::path blobs,
                   std::optional<StoreId> store)
      : view_(view), shards_(shards), shard_(shard), blobs_(std::move(blobs)), store_(store) {}

  ShardCheck run() && {
    result_.shards = shards_.count();
    each_row(state::kTags, &ReferenceChecker::check_tag);
    each_row(state::kManifests, &ReferenceChecker::check_manifest);
    each_row(state::kBlobs, &ReferenceChecker::check_blob);
    return std::move(result_);
  }

 private:
  /// Goes on after a row that cannot be read.
  template <class T>
  void each_row(const T& table, auto check) {
    const std::string_view family = kv::name(table.kFamily);
    const auto scanned = rows_.scan_bytes(rows_.range(table), [&](std::string_view key, std::string_view value) {
      if (const auto checked = state::visit_row<T>(key, value, std::bind_front(check, this)); !checked)
        add("unreadable", fmt::format("{} 0x{}", family, to_hex(key)), checked.error().detail);
      return !result_.truncated;
    });
    if (!scanned) add("unreadable", fmt::format("{} shard={}", family, shard_.value()), scanned.error().detail);
  }

  Result<> check_tag(const Repository& repository, const TagName& name, const state::TagRow& tag) {
    if (tag.tombstone) return {};
    ++result_.tags;
    KR_TRY(const auto manifest, rows_.get(state::kManifests, {repository, tag.digest}));
    if (!manifest || manifest->tombstone)
      add("manifest_missing", fmt::format("{}:{}", repository, name),
          fmt::format("manifest {} has no record", tag.digest));
    return {};
  }

  Result<> check_manifest(const Repository& repository, const Digest& own, const state::ManifestRow& manifest) {
    if (manifest.tombstone) return {};
    ++result_.manifests;
    const state::RefName from{repository, own, manifest.push};
    for (const Digest& digest : manifest.references) KR_CHECK(check_reference(from, digest));
    return check_reference(from, own);
  }

  Result<> check_reference(const state::RefName& from, const Digest& digest) {
    const kv::ShardId shard = shards_.of(digest);
    KR_TRY(const auto replica, view_.get(kv::Family::kSession, group::applied_key(shard)));
    if (!replica) {
      ++result_.remote_references;
      return {};
    }
    const state::ShardRows rows(view_, shard);
    KR_TRY(const auto record, rows.get(state::kBlobs, {digest}));
    KR_TRY(const bool reference, rows.has(state::kRefs, {digest, from.repository, from.manifest, from.push}));
    const std::string subject = fmt::format("{}@{}", from.repository, from.manifest);
    if (!record || !record->readable()) {
      if (from.push.is_import()) return {};  // fetched from the backend when it is first pulled
      add("blob_missing", subject, fmt::format("blob {} has no record", digest));
    } else if (!reference) {
      add("reference_missing", subject, fmt::format("blob {} is not protected from garbage collection", digest));
    }
    return {};
  }

  Result<> check_blob(const Digest& digest, const state::BlobRow& record) {
    if (record.state != state::BlobState::kLive) return {};
    ++result_.blobs;
    if (record.backends.empty() && std::ranges::all_of(record.holders, &state::Holder::suspect))
      add("no_copy", digest.str(), "no node or backend has an intact copy");
    if (!store_ || record.holder(*store_) == nullptr) return {};
    ++result_.files;
    const std::filesystem::path path = blob::blob_path(blobs_, digest);
    std::error_code error;
    const std::uint64_t size = std::filesystem::file_size(path, error);
    if (error) {
      add("file_missing", digest.str(), fmt::format("{}: {}", path.string(), error.message()));
    } else if (size != record.size) {
      add("file_size", digest.str(), fmt::format("{} has {} bytes instead of {}", path.string(), size, record.size));
    }
    return {};
  }

  void add(std::string code, std::string subject, std::string text) {
    result_.truncated = result_.problems.size() == ShardCheck::kProblemsMax;
    if (!result_.truncated) result_.problems.push_back({std::move(code), std::move(subject), std::move(text)});
  }

  const kv::View& view_;
  const metadata::Shards shards_;
  const kv::ShardId shard_;
  const state::ShardRows rows_{view_, shard_};
  const std::filesystem::path blobs_;
  const std::optional<StoreId> store_;
  ShardCheck result_;
};

}  // namespace

Result<ShardCheck> check_shard(const kv::View& view, kv::ShardId shard, const std::filesystem::path& blobs) {
  KR_TRY(const auto node, group::load_identity(view));
  if (!node.identity) return fail(Code::kNotFound, "this node has never started");
  KR_TRY(const auto shards, metadata::Shards::make(node.identity->shards));
  std::optional<StoreId> store;
  if (!blobs.empty()) {
    KR_TRY(store, blob::read_store_id(blobs));
  }
  return ReferenceChecker(view, shards, shard, blobs, store).run();
}

}  // namespace kraken::offline
