#include <algorithm>

#include "src/base/log.h"
#include "src/blobs/reading/replica_reader.h"
#include "src/metadata/available.h"

namespace kraken::blobs {
namespace {

// Checked and handed out at a time: big enough that the hop to the pool costs nothing, small enough that the first bytes
// of a large blob leave at once.
constexpr std::uint64_t kWindowBytes = 8u << 20;

// Longer than an election takes; after it, what a replica knows of the blob will do. Agents wait 2 s for a holder.
constexpr Duration kQuorumPatience = std::chrono::milliseconds(1500);

bool may_be_lacking(Code code) { return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kOverloaded; }

class Reading final : public Source {
 public:
  Reading(std::shared_ptr<Resources> resources, Replicas& replicas, std::shared_ptr<const CachedMetaInfo> metainfo)
      : resources_(std::move(resources)), replicas_(replicas), metainfo_(std::move(metainfo)) {}

  /// From the local file, if there is a good one. Its first window is checked, so that damage is known before the head of an
  /// answer is sent.
  net::Task<void> open_local() {
    const std::uint64_t bytes = std::min(kWindowBytes, length);
    auto opened = co_await resources_->file_pool.run([this, bytes]() -> Result<blob::Blob> {
      KR_TRY(auto blob, resources_->store.open_blob(metainfo_->metainfo.digest));
      resources_->store.note_read(blob);
      if (bytes > 0) KR_CHECK(resources_->store.verify(blob, metainfo_->metainfo, offset, bytes));
      return blob;
    });
    if (!opened && opened.error().code == Code::kCorrupt) replicas_.damaged(metainfo_->metainfo.digest);
    KR_CO_TRY(local_, std::move(opened));
    checked_ = offset + bytes;
    co_return Result<>();
  }

  /// From one of `candidates`, in order.
  net::Task<void> open_remote(std::vector<std::string> candidates) {
    candidates_ = std::move(candidates);
    auto opened = co_await next_stream();
    co_return opened;
  }
  void may_turn_to(std::vector<std::string> candidates) { candidates_ = std::move(candidates); }

  net::Task<Slice> next(std::span<char> buffer) override {
    const std::uint64_t left = length - given_;
    if (left == 0) co_return Slice{};
    if (local_) {
      auto good = co_await check();
      if (good) {
        const Slice slice{.fd = local_->fd.get(), .offset = offset + given_, .bytes = std::min(left, checked_ - offset - given_)};
        given_ += slice.bytes;
        co_return slice;
      }
      aside_ = std::move(local_);  // the caller may still send from it
      local_.reset();
      if (candidates_.empty()) co_return std::unexpected(std::move(good).error());
    }
    for (;;) {
      if (!stream_) KR_CO_CHECK(co_await next_stream());
      auto got = co_await or_next(stream_->read(buffer.first(std::min<std::uint64_t>(buffer.size(), left))));
      if (got && *got > 0) {
        given_ += *got;
        co_return Slice{.fd = -1, .offset = 0, .bytes = *got};
      }
      if (!got && got.error().code == Code::kCancelled) co_return std::unexpected(std::move(got).error());
      stream_.reset();  // the holder went, or its file ended early: on from here with another one
    }
  }

 private:
  /// Does not wait for a holder that hangs, unless it is the last.
  template <class T>
  net::Task<T> or_next(net::Task<T> request) {
    return candidates_.empty() ? std::move(request) : resources_->while_responding(holder_, std::move(request));
  }

  /// Checks the next window of the local file, unless it is.
  net::Task<void> check() {
    const std::uint64_t at = offset + given_;
    if (checked_ > at || length == 0) co_return Result<>();
    const std::uint64_t bytes = std::min(kWindowBytes, length - given_);
    auto* resources = resources_.get();
    auto* self = this;
    auto good = co_await resources->file_pool.run([resources, self, at, bytes] {
      return resources->store.verify(*self->local_, self->metainfo_->metainfo, at, bytes);
    });
    if (good) checked_ = at + bytes;
    if (!good && good.error().code == Code::kCorrupt) replicas_.damaged(metainfo_->metainfo.digest);
    co_return good;
  }

  net::Task<void> next_stream() {
    Error last{Code::kUnavailable, fmt::format("blob {}: all nodes that hold it are unreachable", metainfo_->metainfo.digest.str())};
    while (!candidates_.empty()) {
      const std::string label = holder_ = candidates_.front();
      candidates_.erase(candidates_.begin());
      auto opened = co_await or_next(resources_->peers.open(label, metainfo_->metainfo.digest, offset + given_, length - given_));
      if (opened) {
        stream_ = *std::move(opened);
        co_return Result<>();
      }
      if (opened.error().code == Code::kCancelled) co_return std::unexpected(std::move(opened).error());
      last.detail += fmt::format("; {}: {}", label, opened.error().detail);
    }
    co_return std::unexpected(std::move(last));
  }

  std::shared_ptr<Resources> resources_;
  Replicas& replicas_;
  std::shared_ptr<const CachedMetaInfo> metainfo_;
  std::optional<blob::Blob> local_;
  std::optional<blob::Blob> aside_;
  std::uint64_t checked_ = 0;  // [offset, checked_) of the local file is good
  std::uint64_t given_ = 0;
  std::vector<std::string> candidates_;
  std::string holder_;  // of the stream
  std::unique_ptr<Stream> stream_;
};

}  // namespace

Result<> select(Source& source, const Digest& digest, std::uint64_t blob_bytes, std::uint64_t offset, std::optional<std::uint64_t> length) {
  if (offset > blob_bytes || length.value_or(0) > blob_bytes - offset) {
    return fail(Code::kRangeNotSatisfiable, "range not satisfiable: blob {} has {} bytes", digest.str(), blob_bytes);
  }
  source.blob_bytes = blob_bytes;
  source.offset = offset;
  source.length = length.value_or(blob_bytes - offset);
  return {};
}

net::Task<metadata::BlobRow> ReplicaReader::record(Digest digest, std::optional<Repository> in) {
  const auto read = [&](metadata::Client& metadata) { return in ? metadata.get_blob_in(*in, digest) : metadata.get_blob(digest); };
  // Without a quorum what a replica knows will do where it says that the blob is there: the digest is checked anyway.
  metadata::Available now(metadata_, kQuorumPatience);
  auto found = co_await read(now.client());
  const bool lacking = found ? now.stale() && !found->readable() : may_be_lacking(found.error().code);
  if (lacking) found = co_await read(metadata_);
  if (!found) co_return std::unexpected(std::move(found).error());
  if (!found->readable()) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  co_return *std::move(found->row);
}

net::Task<std::unique_ptr<Source>> ReplicaReader::open(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length,
                                                       std::optional<Repository> in) {
  KR_CO_TRY(const auto row, co_await record(digest, std::move(in)));
  co_return co_await open_of(digest, row, offset, length);
}

net::Task<std::unique_ptr<Source>> ReplicaReader::open_of(Digest digest, const metadata::BlobRow& row, std::uint64_t offset,
                                                          std::optional<std::uint64_t> length) {
  KR_CO_TRY(auto known, co_await metainfo(digest));
  auto reading = std::make_unique<Reading>(retain(&resources_), replicas_, known);
  KR_CO_CHECK(select(*reading, digest, known->metainfo.length, offset, length));
  const bool is_holder = row.holder(store_.id()) != nullptr;
  auto local = co_await reading->open_local();
  if (local) {
    reading->may_turn_to(candidates(digest, row));
    co_return std::unique_ptr<Source>(std::move(reading));
  }
  // The record names this store, and the file is gone: no less damage than a wrong byte.
  if (is_holder && local.error().code == Code::kNotFound) replicas_.damaged(digest);
  KR_CO_CHECK(co_await reading->open_remote(candidates(digest, row)));
  co_return std::unique_ptr<Source>(std::move(reading));
}

net::Task<std::unique_ptr<Source>> ReplicaReader::open_local(Digest digest, std::uint64_t offset,
                                                             std::optional<std::uint64_t> length) {
  if (!store_.has(digest)) co_return fail(Code::kNotFound, "blob {} is not stored on this node", digest.str());
  KR_CO_TRY(auto known, co_await metainfo(digest));
  auto reading = std::make_unique<Reading>(retain(&resources_), replicas_, known);
  KR_CO_CHECK(select(*reading, digest, known->metainfo.length, offset, length));
  auto local = co_await reading->open_local();
  if (!local && local.error().code == Code::kCorrupt) co_return fail(Code::kNotFound, "{}", local.error().detail);
  if (!local) co_return std::unexpected(std::move(local).error());
  co_return std::unique_ptr<Source>(std::move(reading));
}

}  // namespace kraken::blobs
