// A blob that comes from a backend or is being pushed, for a reader who does not wait for the whole of it: its bytes go
// out as they come in, from the file of the upload that they fill, and the last of them once the digest matched. So
// whoever gets a proper end has the right bytes.

#include <algorithm>

#include "src/blobs/backends/backend_cache.h"
#include "src/blobs/backends/backend_ranges.h"

namespace kraken::blobs {
namespace {

constexpr std::uint64_t kHeldBackBytes = 256 << 10;
constexpr Duration kRangeWait =
    std::chrono::milliseconds(50);  // for the fetch, before the backend is asked for a range
constexpr int kReopensMax = 3;      // in a row

/// From the upload on this node.
class Growing final : public Source {
 public:
  /// With `ranges` it serves a lazy client, who gets unverified bytes also at the blob's end and ahead of the upload.
  Growing(std::shared_ptr<Session> session, Duration patience, std::shared_ptr<BackendRanges> ranges = nullptr)
      : session_(std::move(session)), patience_(patience), ranges_(std::move(ranges)) {
    is_growing = true;
  }

  net::Task<Slice> next(std::span<char> buffer) override {
    if (ranges_ && !std::exchange(has_begun_, true) && is_ahead()) {
      KR_CO_CHECK(co_await net::sleep_for(kRangeWait));
      if (is_ahead()) content_ = (co_await ranges_->read(offset, length)).value_or(nullptr);
    }
    if (content_) {
      const std::size_t bytes = content_->copy(buffer.data(), buffer.size(), given_);
      given_ += bytes;
      co_return Slice{.bytes = bytes};
    }
    const std::uint64_t at = offset + given_;
    while (given_ < length) {
      const std::uint64_t seen = session_->grown.version();
      const bool has_ended = session_->abandoned || session_->complete;
      const bool is_checked = session_->is_as_hinted;
      if (has_ended && !is_checked)
        co_return fail(Code::kUnavailable, "the transfer of blob {} was incomplete or failed verification",
                       session_->hints.digest->str());
      std::uint64_t there = session_->received.load(std::memory_order_acquire);
      if (!is_checked && (!ranges_ || there == blob_bytes))
        there = std::min(there, blob_bytes - std::min(blob_bytes, kHeldBackBytes));
      if (there > at) {
        const std::uint64_t bytes = std::min(there - at, length - given_);
        given_ += bytes;
        co_return Slice{.fd = session_->upload->fd(), .offset = at, .bytes = bytes};
      }
      KR_CO_CHECK(co_await session_->grown.wait(seen, patience_));
    }
    co_return Slice{};
  }

 private:
  bool is_ahead() const { return offset + length > session_->received; }

  const std::shared_ptr<Session> session_;
  const Duration patience_;  // for its next byte
  const std::shared_ptr<BackendRanges> ranges_;
  std::shared_ptr<const std::string> content_;  // from them
  bool has_begun_ = false;
  std::uint64_t given_ = 0;
};

/// From the node that gets it.
class Relayed final : public Source {
 public:
  Relayed(const Resources& resources, std::string label, Coming coming)
      : resources_(resources), label_(std::move(label)), stream_(std::move(coming.stream)) {
    blob_bytes = coming.blob_bytes;
    offset = coming.offset;
    length = coming.length;
  }
  net::Task<Slice> next(std::span<char> buffer) override {
    KR_CO_TRY(const std::size_t got, co_await resources_.while_responding(label_, stream_->read(buffer)));
    co_return Slice{.fd = -1, .offset = 0, .bytes = got};
  }

 private:
  const Resources& resources_;
  const std::string label_;
  const std::unique_ptr<Stream> stream_;
};

/// Continues at the next node that fetches the blob. That may get other bytes, so a whole blob is hashed here too.
class FailingOver final : public Source {
 public:
  FailingOver(BackendCache& cache, std::string name, Digest digest, bool is_bounded, std::unique_ptr<Source> first)
      : Source(*first),
        cache_(cache),
        name_(std::move(name)),
        digest_(digest),
        is_bounded_(is_bounded),
        current_(std::move(first)) {
    is_growing = true;
  }

  net::Task<Slice> next(std::span<char> buffer) override {
    if (given_ == length) co_return Slice{};
    for (int reopens = 0; rest_.bytes == 0; ++reopens) {
      const auto slice = co_await current_->next(buffer);
      if (!slice && (slice.error().code == Code::kCancelled || reopens == kReopensMax)) co_return slice;
      if (slice) {
        rest_ = *slice;
        break;
      }
      bool relays = false;
      KR_CO_TRY(current_,
                co_await cache_.open_at_fetcher(name_, digest_, offset + given_,
                                                is_bounded_ ? std::optional(length - given_) : std::nullopt, relays));
    }
    const std::span<char> bytes = buffer.first(std::min({rest_.bytes, buffer.size(), length - given_}));
    if (rest_.fd >= 0)
      KR_CO_CHECK(file::read_at(rest_.fd, bytes, rest_.offset));  // just written or verified, so cached
    rest_.offset += bytes.size();
    rest_.bytes -= bytes.size();
    given_ += bytes.size();
    if (length == blob_bytes) hasher_.update({bytes.data(), bytes.size()});
    if (given_ == blob_bytes && hasher_.finish() != digest_)
      co_return fail(Code::kUnavailable, "blob {} failed verification", digest_.str());
    co_return Slice{.bytes = bytes.size()};
  }

 private:
  BackendCache& cache_;
  const std::string name_;
  const Digest digest_;
  const bool is_bounded_;
  std::unique_ptr<Source> current_;
  Slice rest_;  // of what it gave last
  std::uint64_t given_ = 0;
  Sha256 hasher_;
};

}  // namespace

Result<std::shared_ptr<Session>> Uploads::find_push(const Repository& repository, const Digest& digest) const {
  const MonotonicTime given_up = system_clock().monotonic() - kPusherSilenceMax;
  const std::scoped_lock lock(mutex_);
  // A client that lost its connection begins anew, and leaves the old upload behind.
  std::shared_ptr<Session> newest;
  for (const auto& session : placed_) {
    if (session->hints.digest != digest || session->hints.repository != repository) continue;
    if (session->hints.origin != UploadHints::Origin::kPush) continue;
    if (!session->busy && session->touched < given_up) continue;
    if (!newest || std::pair(session->busy, session->touched) > std::pair(newest->busy, newest->touched))
      newest = session;
  }
  if (!newest) return fail(Code::kNotFound, "blob {} is not being pushed to this node", digest.str());
  if (newest->hints.bytes.value_or(0) == 0 || newest->received == 0)
    return fail(Code::kPending, "{} is being pushed", digest.str());
  return newest;
}

Result<std::unique_ptr<Source>> Uploads::open_arriving(const Repository& repository, const Digest& digest) const {
  KR_TRY(const auto session, find_push(repository, digest));
  auto growing = std::make_unique<Growing>(session, kPusherSilenceMax);
  KR_CHECK(select(*growing, digest, *session->hints.bytes, 0, std::nullopt));
  return growing;
}

net::Task<std::unique_ptr<Source>> BackendCache::open_coming(std::string name, Digest digest, std::uint64_t offset,
                                                             std::optional<std::uint64_t> length) {
  bool relays = false;
  KR_CO_TRY(auto source, co_await open_at_fetcher(name, digest, offset, length, relays));
  if (!relays) co_return source;
  const bool is_bounded = length && *length < source->blob_bytes;
  co_return std::make_unique<FailingOver>(*this, std::move(name), digest, is_bounded, std::move(source));
}

net::Task<std::unique_ptr<Source>> BackendCache::open_at_fetcher(std::string name, Digest digest, std::uint64_t offset,
                                                                 std::optional<std::uint64_t> length, bool& relays) {
  Error last{Code::kUnavailable, fmt::format("blob {}: all of its owners are unreachable", digest.str())};
  for (const std::string& label : fetchers(digest)) {
    if (label == options_.self) {
      auto opened = co_await open_coming_here(name, digest, offset, length);
      if (opened || !may_differ(opened.error().code)) co_return opened;
      last = std::move(opened).error().within(label);
      continue;
    }
    auto coming = co_await resources_.while_responding(label, peers_.open_coming(label, name, digest, offset, length));
    relays = coming.has_value();
    if (coming) co_return std::make_unique<Relayed>(resources_, label, *std::move(coming));
    if (!may_differ(coming.error().code)) co_return std::unexpected(std::move(coming).error());
    last = std::move(coming).error().within(label);
  }
  co_return std::unexpected(std::move(last));
}

net::Task<std::unique_ptr<Source>> BackendCache::open_coming_here(std::string name, Digest digest, std::uint64_t offset,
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
      auto growing = std::make_unique<Growing>(run->upload, options_.upload_ttl, is_lazy ? run->ranges : nullptr);
      KR_CO_CHECK(select(*growing, digest, *run->upload->hints.bytes, offset, length));
      co_return growing;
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
