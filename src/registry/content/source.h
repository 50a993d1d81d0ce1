#pragma once
// Source: one blob, open for one reader. Threads: one owner on any loop, one call at a time.

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "http/range.h"
#include "src/net/file_pool.h"
#include "src/net/task.h"

namespace kraken::content {

/// `bytes` bytes from `offset` in the file `fd` or, if that is -1, at the start of the caller's buffer.
struct Slice {
  int fd = -1;  // open until the next call of the source
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
};

/// `length` bytes from `offset`, by default to the end. kRangeNotSatisfiable if a blob of `size` bytes lacks them.
Result<http::Range> range_within(std::uint64_t size, std::uint64_t offset, std::optional<std::uint64_t> length);

class Source {
 public:
  explicit Source(std::uint64_t size) : Source(size, {0, size}) {}
  Source(std::uint64_t size, http::Range range) : rest_(range), size_(size) {}
  virtual ~Source() = default;

  /// Of the whole blob.
  std::uint64_t size() const { return size_; }
  /// What `next` has yet to return.
  http::Range rest() const { return rest_; }

  /// Waits for the next bytes; none at the end. A source that cannot verify its bytes as they come holds back the last
  /// ones until the digest matches, so a wrong blob ends in an error.
  virtual net::Task<Slice> next(std::span<char> buffer) = 0;
  /// Replaces `rest`. Only a provider's source may refuse; Failover then opens another. REQUIRES: within the blob.
  virtual Result<> select(http::Range /*range*/) { return fail(Code::kUnsupported, "the source cannot seek"); }
  /// A lazy client will select just these ascending ranges. It verifies them itself, so they need not wait for the
  /// blob's digest.
  virtual net::Task<> expect(std::vector<http::Range> /*ranges*/) { co_return Result<>(); }
  /// For clients that verify nothing: waits until `next` can only return bytes that match the digest. kPending: open
  /// the blob again.
  virtual net::Task<> verify() { co_return Result<>(); }
  /// False while the blob is still arriving, so that a part of it may not match the digest. Does not wait.
  virtual bool is_verified() const { return true; }
  /// Whether the first bytes are on their way but will take a while, so that a response's headers should go ahead.
  virtual net::Task<bool> is_slow() { co_return false; }

 protected:
  /// Takes the slice off `rest`.
  Slice advance(Slice slice) {
    rest_ = {rest_.offset + slice.bytes, rest_.length - slice.bytes};
    return slice;
  }

  http::Range rest_;

 private:
  const std::uint64_t size_;
};

using SourcePtr = std::unique_ptr<Source>;

/// The base of a source that adds one concern to another source.
class Wrapper : public Source {
 public:
  explicit Wrapper(SourcePtr inner) : Source(inner->size(), inner->rest()), inner_(std::move(inner)) {}

  Result<> select(http::Range range) override {
    KR_CHECK(inner_->select(range));
    rest_ = range;
    return {};
  }
  net::Task<> expect(std::vector<http::Range> ranges) override { return inner_->expect(std::move(ranges)); }
  net::Task<> verify() override { return inner_->verify(); }
  bool is_verified() const override { return inner_->is_verified(); }
  net::Task<bool> is_slow() override { return inner_->is_slow(); }

 protected:
  const SourcePtr inner_;
};

/// Copies a source's bytes to memory, also those that it returns as a part of a file.
class Copier {
 public:
  /// Both outlive it. Without a pool, files are read on the loop: a source has just written or verified them.
  explicit Copier(Source& source, net::FilePool* pool = nullptr) : source_(source), pool_(pool) {}

  /// 0 only at the end.
  net::Task<std::size_t> read(std::span<char> into);

 private:
  Source& source_;
  net::FilePool* const pool_;
  Slice unread_;
};

/// The rest of the source. kTooLarge if that exceeds `bytes_max`.
net::Task<std::string> read_all(Source& source, std::uint64_t bytes_max);

}  // namespace kraken::content
