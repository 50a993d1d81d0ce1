// A blob that comes from a backend, for a reader who does not wait for the whole of it: its bytes go out as they come
// in, from the file of the upload that they fill, and the last of them once the digest matched. So whoever gets a
// proper end has the right bytes.

#include <algorithm>

#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/backend_ranges.h"

namespace kraken::blobs {
namespace {

constexpr std::uint64_t kHeldBackBytes = 256 << 10;
constexpr Duration kRangeWait =
    std::chrono::milliseconds(50);      // for the fetch, before the backend is asked for a range
constexpr std::size_t kReopensMax = 3;  // in a row
constexpr std::uint64_t kSliceBytesMax = 8 << 20;

using content::Slice;
using content::SourcePtr;

std::unexpected<Error> not_verified() { return fail(Code::kPending, "the blob is still arriving"); }

/// From the upload on this node.
class Growing final : public content::Source {
 public:
  /// With `ranges` it serves a lazy client, who gets unverified bytes also at the blob's end and ahead of the upload.
  Growing(std::shared_ptr<Session> session, http::Range range, Duration patience, std::shared_ptr<BackendRanges> ranges)
      : Source(*session->hints.bytes, range),
        session_(std::move(session)),
        patience_(patience),
        ranges_(std::move(ranges)) {}

  net::Task<> verify() override { co_return not_verified(); }
  bool is_verified() const override { return false; }
  /// A small blob is verified before its first byte goes out, and a failure can then have a status.
  net::Task<bool> is_slow() override { co_return size() >= kFollowBytesMin; }

  net::Task<Slice> next(std::span<char> buffer) override {
    if (ranges_ && !std::exchange(has_begun_, true) && is_ahead()) {
      KR_CO_CHECK(co_await net::sleep_for(kRangeWait));
      if (is_ahead()) content_ = (co_await ranges_->read(rest_.offset, rest_.length)).value_or(nullptr);
    }
    if (content_)
      co_return advance({.bytes = content_->copy(buffer.data(), buffer.size(), content_->size() - rest_.length)});
    while (rest_.length > 0) {
      const std::uint64_t seen = session_->grown.version();
      const bool has_ended = session_->abandoned || session_->complete;
      const bool is_checked = session_->is_as_hinted;
      if (has_ended && !is_checked)
        co_return fail(Code::kUnavailable, "the transfer of blob {} was incomplete or failed verification",
                       *session_->hints.digest);
      std::uint64_t there = session_->received.load(std::memory_order_acquire);
      if (!is_checked && (!ranges_ || there == size()))
        there = std::min(there, size() - std::min(size(), kHeldBackBytes));
      if (there > rest_.offset)
        co_return advance(
            {session_->upload->fd(), rest_.offset, std::min({there - rest_.offset, rest_.length, kSliceBytesMax})});
      KR_CO_CHECK(co_await session_->grown.wait(seen, patience_));
    }
    co_return Slice{};
  }

 private:
  bool is_ahead() const { return rest_.offset + rest_.length > session_->received; }

  const std::shared_ptr<Session> session_;
  const Duration patience_;  // for its next byte
  const std::shared_ptr<BackendRanges> ranges_;
  std::shared_ptr<const std::string> content_;  // from them
  bool has_begun_ = false;
};

/// From other nodes' fetches. After a failover those may have got different bytes, so a whole blob is hashed here too.
class Relayed final : public content::Source {
 public:
  Relayed(SourcePtr fetches, const Digest& digest)
      : Source(fetches->size(), fetches->rest()), fetches_(std::move(fetches)), digest_(digest) {}

  net::Task<> verify() override { co_return not_verified(); }
  bool is_verified() const override { return false; }
  net::Task<bool> is_slow() override { co_return size() >= kFollowBytesMin; }

  net::Task<Slice> next(std::span<char> buffer) override {
    KR_CO_TRY(const std::size_t bytes, co_await copier_.read(buffer));
    if (is_whole_ && bytes > 0) {
      hasher_.update({buffer.data(), bytes});
      if (bytes == rest_.length && hasher_.finish() != digest_)
        co_return fail(Code::kUnavailable, "blob {} failed verification", digest_);
    }
    co_return advance({.bytes = bytes});
  }

 private:
  const SourcePtr fetches_;
  const Digest digest_;
  const bool is_whole_ = rest_.length == size();
  content::Copier copier_{*fetches_};
  Sha256 hasher_;
};

}  // namespace

net::Task<SourcePtr> BackendCache::open_coming(std::string name, Digest digest, std::uint64_t offset,
                                               std::optional<std::uint64_t> length) {
  bool relays = false;
  KR_CO_TRY(auto first, co_await open_at_fetcher(name, digest, offset, length, &relays));
  if (!relays) co_return first;
  const content::Provider again = [this, name, digest](const content::Attempt& attempt) {
    return open_at_fetcher(name, digest, attempt.offset, attempt.length, nullptr);
  };
  auto fetches = std::make_unique<content::Failover>(std::move(first), again, kReopensMax);
  if (length && *length < fetches->size()) KR_CO_CHECK(co_await fetches->expect(std::vector{fetches->rest()}));
  co_return std::make_unique<Relayed>(std::move(fetches), digest);
}

net::Task<SourcePtr> BackendCache::open_at_fetcher(std::string name, Digest digest, std::uint64_t offset,
                                                   std::optional<std::uint64_t> length, bool* relays) {
  Turns turns = turns_of(fetchers(digest), name);
  while (const auto label = turns.next()) {
    const bool is_here = *label == options_.self;
    auto opening = is_here
                       ? open_coming_here(name, digest, offset, length)
                       : resources_.while_responding(*label, peers_.open_coming(*label, name, digest, offset, length));
    auto opened = co_await std::move(opening);
    if (!turns.take(opened)) continue;
    if (is_here) co_return opened;
    if (relays != nullptr) *relays = true;
    co_return std::make_unique<Remote>(*std::move(opened), resources_, *label);
  }
  co_return turns.failure();
}

net::Task<SourcePtr> BackendCache::open_coming_here(std::string name, Digest digest, std::uint64_t offset,
                                                    std::optional<std::uint64_t> length) {
  const std::string refresh = refresh_name(name, digest);
  KR_CO_CHECK(refresh_failed(refresh));
  std::optional<Repository> in;
  if (metadata_.members_only() && !name.empty()) {
    KR_CO_TRY(in, Repository::parse(name));
  }
  const auto run = runs_.start(scope(), refresh, refresh_work(std::move(name), digest));
  const MonotonicTime deadline = system_clock().monotonic() + options_.fetch_wait;
  for (;;) {
    const std::uint64_t seen = run->changed.version();
    if (run->fills && !run->ended && !run->upload->abandoned) {
      const bool is_lazy = length && length != run->upload->hints.bytes;
      KR_CO_TRY(const http::Range range, content::range_within(*run->upload->hints.bytes, offset, length));
      co_return std::make_unique<Growing>(run->upload, range, options_.upload_ttl, is_lazy ? run->ranges : nullptr);
    }
    if (run->ended) {
      KR_CO_CHECK(run->result);
      co_return co_await reader_.open(digest, offset, length, std::move(in));
    }
    KR_CO_CHECK(run->check_progress(refresh));
    const Duration left = deadline - system_clock().monotonic();
    if (left <= Duration::zero()) co_return fail(Code::kPending, "{} is still in progress", refresh);
    const auto waited = co_await run->changed.wait(seen, left);
    if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(waited.error());
  }
}

}  // namespace kraken::blobs
