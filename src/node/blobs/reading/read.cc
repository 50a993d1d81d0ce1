#include <algorithm>

#include "src/base/log.h"
#include "src/node/blobs/reading/replica_reader.h"
#include "src/node/metadata/available.h"

namespace kraken::blobs {
namespace {

// Checked and handed out at a time: big enough that the hop to the pool costs nothing, small enough that the first bytes
// of a large blob leave at once.
constexpr std::uint64_t kWindowBytes = 8u << 20;

// Longer than an election takes; after it, what a replica knows of the blob will do. Agents wait 2 s for a holder.
constexpr Duration kQuorumPatience = std::chrono::milliseconds(1500);

bool may_be_lacking(Code code) { return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kOverloaded; }

class LocalFile final : public content::Source {
 public:
  LocalFile(std::shared_ptr<Resources> resources, Replicas& replicas, std::shared_ptr<const CachedMetaInfo> known, http::Range range)
      : Source(known->metainfo.length, range), resources_(std::move(resources)), replicas_(replicas), known_(std::move(known)) {}

  /// Opens the file unless it is open, and checks the next window against the piece sums.
  net::Task<void> check() {
    const std::uint64_t bytes = std::min(kWindowBytes, rest_.length);
    blob::Store& store = resources_->store;
    const auto good = co_await resources_->file_pool.run([&]() -> Result<> {
      if (!file_) {
        KR_TRY(file_, store.open_blob(known_->metainfo.digest));
        store.note_read(*file_);
      }
      return bytes == 0 ? Result<>() : store.verify(*file_, known_->metainfo, rest_.offset, bytes);
    }, net::Lane::kRead);
    if (good) checked_ = bytes;
    if (!good && good.error().code == Code::kCorrupt) replicas_.damaged(known_->metainfo.digest);
    co_return good;
  }

  net::Task<content::Slice> next(std::span<char>) override {
    if (checked_ == 0 && rest_.length > 0) KR_CO_CHECK(co_await check());
    co_return advance({.fd = file_->fd.get(), .offset = rest_.offset, .bytes = std::exchange(checked_, 0)});
  }

 private:
  const std::shared_ptr<Resources> resources_;
  Replicas& replicas_;
  const std::shared_ptr<const CachedMetaInfo> known_;
  std::optional<blob::Blob> file_;
  std::uint64_t checked_ = 0;  // the first bytes of `rest_`
};

}  // namespace

Error no_holder(const Digest& digest, const content::Attempt& attempt) {
  return {Code::kUnavailable, fmt::format("blob {}: all nodes that hold it are unreachable{}", digest.str(), attempt.reasons)};
}

net::Task<metadata::BlobRow> ReplicaReader::record(Digest digest, std::optional<Repository> in) {
  const auto read = [&](metadata::Client& metadata) { return in ? metadata.blobs.get_in(*in, digest) : metadata.blobs.get(digest); };
  // Without a quorum what a replica knows will do where it says that the blob is there: the digest is checked anyway.
  metadata::Available now(metadata_, kQuorumPatience);
  auto found = co_await read(now.client());
  const bool lacking = found ? now.stale() && !found->readable() : may_be_lacking(found.error().code);
  if (lacking) found = co_await read(metadata_);
  if (!found) co_return std::unexpected(std::move(found).error());
  if (!found->readable()) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  co_return *std::move(found->row);
}

std::vector<content::Provider> ReplicaReader::providers(const Digest& digest, const metadata::BlobRow& row) {
  std::vector<content::Provider> all{std::bind_front(&ReplicaReader::from_file, retain(this), digest, row.holder(store_.id()) != nullptr)};
  const std::vector<std::string> labels = candidates(digest, row);
  for (const std::string& label : labels)
    all.emplace_back(std::bind_front(&ReplicaReader::from_holder, this, digest, row.size, label, label == labels.back()));
  return all;
}

net::Task<content::SourcePtr> ReplicaReader::from_file(Digest digest, bool is_holder, content::Attempt& attempt) {
  auto file = co_await open_file(digest, attempt.offset, attempt.length);
  if (file || file.error().code == Code::kCancelled) co_return file;
  // The record names this store, and the file is gone: no less damage than a wrong byte.
  if (is_holder && file.error().code == Code::kNotFound) replicas_.damaged(digest);
  co_return nullptr;
}

/// Does not wait for a holder that hangs, unless it is the last.
net::Task<content::SourcePtr> ReplicaReader::from_holder(Digest digest, std::uint64_t size, std::string label, bool is_last, content::Attempt& attempt) {
  auto request = peers_.open(label, digest, size, {attempt.offset, attempt.length.value_or(size - attempt.offset)});
  auto opening = is_last ? std::move(request) : resources_.while_responding(label, std::move(request));
  auto source = co_await std::move(opening);
  if (source && !is_last) co_return std::make_unique<Remote>(*std::move(source), resources_, std::move(label));
  if (source || source.error().code == Code::kCancelled) co_return source;
  attempt.reasons += fmt::format("; {}: {}", label, source.error().detail);
  co_return nullptr;
}

net::Task<content::SourcePtr> ReplicaReader::open(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length,
                                                  std::optional<Repository> in) {
  KR_CO_TRY(const auto row, co_await record(digest, std::move(in)));
  KR_CO_TRY(const http::Range range, content::range_within(row.size, offset, length));
  auto source = std::make_unique<content::Failover>(row.size, range, providers(digest, row));
  const auto opened = co_await source->verify();
  if (!opened) co_return std::unexpected(opened.error().code == Code::kCancelled ? opened.error() : no_holder(digest, {}));
  co_return source;
}

/// Checks the first window, so that damage is known before the head of a response is sent.
net::Task<content::SourcePtr> ReplicaReader::open_file(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length) {
  KR_CO_TRY(auto known, co_await metainfo(digest));
  KR_CO_TRY(const http::Range range, content::range_within(known->metainfo.length, offset, length));
  auto file = std::make_unique<LocalFile>(retain(&resources_), replicas_, std::move(known), range);
  KR_CO_CHECK(co_await file->check());
  co_return file;
}

net::Task<content::SourcePtr> ReplicaReader::open_local(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length) {
  if (!store_.has(digest)) co_return fail(Code::kNotFound, "blob {} is not stored on this node", digest.str());
  auto file = co_await open_file(digest, offset, length);
  if (!file && file.error().code == Code::kCorrupt) file.error().code = Code::kNotFound;
  co_return file;
}

}  // namespace kraken::blobs
