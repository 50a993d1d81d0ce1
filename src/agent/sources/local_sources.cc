#include "src/agent/sources/local_sources.h"

#include <algorithm>

namespace kraken::agent {
namespace {

class LocalSource : public content::Source {
 public:
  using Source::Source;
  Result<> select(http::Range range) final {
    rest_ = range;
    return {};
  }
};

class CachedSource final : public LocalSource {
 public:
  CachedSource(Storage& storage, CachedBlob blob)
      : LocalSource(blob.bytes), storage_(storage), blob_(std::move(blob)) {}

  net::Task<content::Slice> next(std::span<char> buffer) override {
    if (rest_.length == 0) co_return content::Slice{};
    KR_CO_TRY(const auto slice, co_await slice_of_file(storage_, blob_.fd->get(), *blob_.checks, rest_, buffer, false));
    co_return advance(slice);
  }

 private:
  Storage& storage_;
  const CachedBlob blob_;
};

class MemorySource final : public LocalSource {
 public:
  explicit MemorySource(std::shared_ptr<const std::string> content)
      : LocalSource(content->size()), content_(std::move(content)) {}

  net::Task<content::Slice> next(std::span<char> buffer) override {
    co_return advance({.bytes = content_->copy(buffer.data(), std::min(buffer.size(), rest_.length), rest_.offset)});
  }

 private:
  const std::shared_ptr<const std::string> content_;
};

}  // namespace

content::SourcePtr cached_source(Storage& storage, CachedBlob blob) {
  return std::make_unique<CachedSource>(storage, std::move(blob));
}

content::SourcePtr memory_source(std::shared_ptr<const std::string> content) {
  return std::make_unique<MemorySource>(std::move(content));
}

net::Task<content::Slice> slice_of_file(Storage& storage, int fd, blob::PieceChecks& checks, http::Range range,
                                        std::span<char> buffer, bool must_copy) {
  // What was found in memory has to be there still when a slow client takes the end of it.
  constexpr std::uint64_t kSliceBytes = 4 << 20;
  const std::uint64_t bytes = std::min(range.length, kSliceBytes);
  if (!must_copy && checks.ready(fd, range.offset, bytes)) co_return content::Slice{fd, range.offset, bytes};
  KR_CO_TRY(const std::size_t read,
            co_await storage.read(fd, checks, range.offset, buffer.first(std::min(buffer.size(), bytes))));
  co_return content::Slice{.bytes = read};
}

}  // namespace kraken::agent
