#include "src/agent/sources/local_sources.h"

#include <algorithm>

namespace kraken::agent {
namespace {

class LocalSource : public registry::BlobSource {
 public:
  explicit LocalSource(std::uint64_t bytes) : bytes_(bytes), rest_{0, bytes} {}

  std::uint64_t bytes() const final { return bytes_; }
  net::Task<> select(std::uint64_t first, std::uint64_t count) final {
    rest_ = {first, count};
    co_return Result<>{};
  }
  net::Task<> verify() final { co_return Result<>{}; }
  net::Task<registry::Slice> next(std::span<char> buffer) final {
    if (rest_.length == 0) co_return registry::Slice{};
    KR_CO_TRY(const auto slice, co_await read(rest_, buffer));
    rest_ = {rest_.offset + slice.bytes, rest_.length - slice.bytes};
    co_return slice;
  }

 private:
  virtual net::Task<registry::Slice> read(http::Range range, std::span<char> buffer) = 0;

  const std::uint64_t bytes_;
  http::Range rest_;
};

class CachedSource final : public LocalSource {
 public:
  CachedSource(Storage& storage, CachedBlob blob)
      : LocalSource(blob.bytes), storage_(storage), blob_(std::move(blob)) {}

 private:
  net::Task<registry::Slice> read(http::Range range, std::span<char> buffer) override {
    return slice_of_file(storage_, blob_.fd->get(), *blob_.checks, range, buffer, false);
  }

  Storage& storage_;
  const CachedBlob blob_;
};

class MemorySource final : public LocalSource {
 public:
  explicit MemorySource(std::shared_ptr<const std::string> content)
      : LocalSource(content->size()), content_(std::move(content)) {}

 private:
  net::Task<registry::Slice> read(http::Range range, std::span<char> buffer) override {
    co_return registry::Slice{.bytes =
                                  content_->copy(buffer.data(), std::min(buffer.size(), range.length), range.offset)};
  }

  const std::shared_ptr<const std::string> content_;
};

}  // namespace

SourcePtr cached_source(Storage& storage, CachedBlob blob) {
  return std::make_unique<CachedSource>(storage, std::move(blob));
}

SourcePtr memory_source(std::shared_ptr<const std::string> content) {
  return std::make_unique<MemorySource>(std::move(content));
}

net::Task<registry::Slice> slice_of_file(Storage& storage, int fd, blob::PieceChecks& checks, http::Range range,
                                         std::span<char> buffer, bool must_copy) {
  // What was found in memory has to be there still when a slow client takes the end of it.
  constexpr std::uint64_t kSliceBytes = 4 << 20;
  const std::uint64_t bytes = std::min(range.length, kSliceBytes);
  if (!must_copy && checks.ready(fd, range.offset, bytes)) co_return registry::Slice{fd, range.offset, bytes};
  KR_CO_TRY(const std::size_t read,
            co_await storage.read(fd, checks, range.offset, buffer.first(std::min(buffer.size(), bytes))));
  co_return registry::Slice{.bytes = read};
}

}  // namespace kraken::agent
