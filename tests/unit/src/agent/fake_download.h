#pragma once

#include "src/p2p/scheduler.h"

namespace kraken::agent {

/// Has [0, here), and says at once that a wait for more was in vain.
class FakeDownload final : public p2p::Download {
 public:
  net::Task<void> cancel() override { co_return Result<>(); }
  static constexpr std::uint64_t kLength = 100'000;

  const MetaInfo& metainfo() const override { return metainfo_; }
  int fd() const override { return -1; }
  blob::PieceChecks& checks() const override { return checks_; }
  bool complete() const override { return here == kLength; }
  MonotonicTime moved_at() const override { return system_clock().monotonic() - still_for; }
  std::uint64_t bytes_at_source() const override { return here; }
  bool has_peers() const override { return peers; }
  bool is_window() const override { return false; }
  bool is_hashed() const override { return true; }
  net::Task<std::vector<p2p::ByteRange>> want(std::vector<p2p::ByteRange> ranges, bool) override { co_return ranges; }
  net::Task<std::string> read_from_node(p2p::ByteRange) override { co_return fail(error, "no node"); }
  net::Task<std::string> peek(p2p::ByteRange range, std::size_t) override { return read_from_node(range); }
  net::Task<std::uint64_t> readable(std::uint64_t offset, Duration timeout) override {
    if (offset < here) co_return here - offset;
    waited = timeout;
    co_return fail(error, "no piece");
  }
  net::Task<void> wait_trusted(Duration timeout) override { return wait_complete(timeout); }
  net::Task<void> wait_complete(Duration) override { co_return fail(error, "no piece"); }

  std::uint64_t here = 0;
  Duration still_for{};
  bool peers = true;
  Code error = Code::kDeadlineExceeded;
  Duration waited{};  // last

 private:
  MetaInfo metainfo_;
  mutable blob::PieceChecks checks_{kLength};
};

}  // namespace kraken::agent
