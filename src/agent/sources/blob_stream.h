#pragma once
// BlobStream: one blob on its way to one client. If the disk fails in the middle, it continues from another source.
// Threads: one owner, on any loop.

#include <functional>

#include "src/p2p/piece_store.h"
#include "src/registry/registry.h"

namespace kraken::agent {

using SourcePtr = std::unique_ptr<registry::BlobSource>;

class BlobStream final : public registry::BlobSource {
 public:
  using Reopen = std::function<net::Task<SourcePtr>(p2p::Medium)>;
  BlobStream(SourcePtr source, Reopen reopen)
      : source_(std::move(source)), reopen_(std::move(reopen)), bytes_(source_->bytes()), end_(bytes_) {}

  std::uint64_t bytes() const override { return bytes_; }
  net::Task<> expect(std::vector<http::Range> ranges) override;
  net::Task<> select(std::uint64_t first, std::uint64_t count) override;
  net::Task<bool> is_slow() override { return source_->is_slow(); }
  net::Task<> verify() override;
  net::Task<registry::Slice> next(std::span<char> buffer) override;

 private:
  /// Fails with `error` if no other source can help.
  net::Task<> replace_source(Error error, int sources);

  SourcePtr source_;
  const Reopen reopen_;
  const std::uint64_t bytes_;
  std::vector<http::Range> expected_;
  std::uint64_t at_ = 0;
  std::uint64_t end_;
  bool has_begun_ = false;
  bool must_verify_ = false;
};

}  // namespace kraken::agent
