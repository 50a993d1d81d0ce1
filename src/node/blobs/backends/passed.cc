#include "src/node/blobs/backends/passed.h"

#include <algorithm>

#include "src/base/integrity.h"
#include "src/node/blobs/backends/proof.h"
#include "src/node/blobs/backends/resumed.h"
#include "src/node/blobs/counters.h"

namespace kraken::blobs {
namespace {

class PassedBlob final : public content::Source {
 public:
  PassedBlob(backend::Backend& backend, std::string name, std::string key, const Digest& digest, std::uint64_t size,
             http::Range range)
      : Source(size, range), backend_(backend), name_(std::move(name)), key_(std::move(key)), digest_(digest) {}

  net::Task<> verify() override { co_return fail(Code::kPending, "no node has room to verify the blob"); }
  bool is_verified() const override { return false; }
  /// A read to the end has to hash what precedes it.
  net::Task<bool> is_slow() override { co_return !is_lazy_ && rest_.offset > 0; }

  net::Task<> expect(std::vector<http::Range> /*ranges*/) override {
    is_lazy_ = true;
    co_return Result<>();
  }

  Result<> select(http::Range range) override {
    rest_ = range;
    object_.reset();
    return {};
  }

  net::Task<content::Slice> next(std::span<char> buffer) override {
    if (rest_.length == 0) co_return content::Slice{};
    if (!object_) open();
    while (position_ < rest_.offset) KR_CO_CHECK(co_await read(buffer, rest_.offset - position_));
    KR_CO_TRY(const std::size_t bytes, co_await read(buffer, rest_.length));
    if (hasher_ && position_ == size() && hasher_->finish() != digest_) {
      integrity_failures("backend").add();
      co_return fail(Code::kUnavailable, "the backend's copy of blob {} does not match its digest", digest_);
    }
    counters().passed_bytes.add(static_cast<double>(bytes));
    co_return advance({.bytes = bytes});
  }

 private:
  void open() {
    hasher_.reset();
    if (rest_.offset + rest_.length == size() && (!is_lazy_ || rest_.offset == 0)) hasher_.emplace();
    position_ = hasher_ ? 0 : rest_.offset;
    object_.emplace(
        [this, first = position_](std::uint64_t offset) { return backend_.open_for(name_, key_, first + offset); });
  }

  net::Task<std::size_t> read(std::span<char> buffer, std::uint64_t bytes_max) {
    KR_CO_TRY(const std::size_t bytes, co_await object_->read(buffer.first(std::min(buffer.size(), bytes_max))));
    if (bytes == 0)
      co_return fail(Code::kUnavailable, "the backend's copy of blob {} ends after {} of {} bytes", digest_, position_,
                     size());
    if (hasher_) hasher_->update({buffer.data(), bytes});
    position_ += bytes;
    co_return bytes;
  }

  backend::Backend& backend_;
  const std::string name_;
  const std::string key_;
  const Digest digest_;
  bool is_lazy_ = false;  // the client verifies its ranges itself
  std::optional<Resumed> object_;
  std::optional<Sha256> hasher_;
  std::uint64_t position_ = 0;  // in the blob, of the object's next byte
};

}  // namespace

net::Task<content::SourcePtr> pass_through(const backend::Place& place, metadata::Client& metadata, std::string name,
                                           Digest digest, content::Attempt attempt) {
  KR_CO_TRY(const Repository repository, Repository::parse(name));
  KR_CO_TRY(const std::uint64_t size, co_await prove(place, metadata, repository, digest));
  if (size == 0) co_return fail(Code::kUnsupported, "{} does not tell the size of blob {}", place.title(), digest);
  KR_CO_TRY(const http::Range range, content::range_within(size, attempt.offset, attempt.length));
  std::string key = place.layout.blob(name, digest);
  co_return std::make_unique<PassedBlob>(*place.backend, std::move(name), std::move(key), digest, size, range);
}

}  // namespace kraken::blobs
