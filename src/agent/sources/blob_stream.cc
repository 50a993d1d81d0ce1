#include "src/agent/sources/blob_stream.h"

#include "src/base/log.h"

namespace kraken::agent {

net::Task<> BlobStream::expect(std::vector<http::Range> ranges) {
  expected_ = ranges;
  return source_->expect(std::move(ranges));
}

net::Task<> BlobStream::select(std::uint64_t first, std::uint64_t count) {
  at_ = first;
  end_ = first + count;
  return source_->select(first, count);
}

net::Task<> BlobStream::verify() {
  must_verify_ = true;
  for (int sources = 1;; ++sources) {
    const auto verified = co_await source_->verify();
    if (verified) co_return verified;
    KR_CO_CHECK(co_await replace_source(verified.error(), sources));
  }
}

net::Task<registry::Slice> BlobStream::next(std::span<char> buffer) {
  for (int sources = 1;; ++sources) {
    auto slice = co_await source_->next(buffer);
    if (slice) {
      has_begun_ = true;
      at_ += slice->bytes;
      co_return slice;
    }
    KR_CO_CHECK(co_await replace_source(slice.error(), sources));
    if (must_verify_) KR_CO_CHECK(co_await verify());
  }
}

net::Task<> BlobStream::replace_source(Error error, int sources) {
  constexpr int kSourcesMax = 3;
  const Code code = error.code;
  // A client that has part of a wrong blob must not get a proper end.
  const bool may_continue = code == Code::kCorrupt || code == Code::kIo || code == Code::kDiskFull ||
                            (code == Code::kDigestMismatch && !has_begun_);
  if (!may_continue || sources == kSourcesMax) co_return std::unexpected(std::move(error));
  log::warn("agent.source_failed", "at={} error={}", at_, error.to_string());
  const bool avoids_disk = code == Code::kDiskFull || (sources > 1 && code != Code::kDigestMismatch);
  KR_CO_TRY(source_, co_await reopen_(avoids_disk ? p2p::Medium::kMemory : p2p::Medium::kAny));
  if (source_->bytes() != bytes_)
    co_return fail(Code::kUnavailable, "the blob does not have the size that its source declared");
  if (!expected_.empty()) KR_CO_CHECK(co_await source_->expect(expected_));
  co_return co_await source_->select(at_, end_ - at_);
}

}  // namespace kraken::agent
