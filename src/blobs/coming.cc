// A blob that comes from a backend or is being pushed, for a reader who does not wait for the whole of it: its bytes go
// out as they come in, from the file of the upload that they fill, and the last of them once the digest matched. So
// whoever gets a proper end has the right bytes.

#include <algorithm>

#include "src/blobs/backend_cache.h"

namespace kraken::blobs {
namespace {

constexpr std::uint64_t kHeldBackBytes = 256 << 10;
/// A blob for a whole fleet goes out once to a few, and from them, by the swarm, to all others.
constexpr int kReadersMax = 8;
constexpr Duration kSilenceMax = std::chrono::minutes(6);  // more than any backend may take for its next byte
constexpr Duration kPusherSilenceMax = std::chrono::seconds(30);

/// From the upload on this node.
class Growing final : public Source {
 public:
  Growing(std::shared_ptr<Session> session, Duration patience)
      : session_(std::move(session)), patience_(patience), is_admitted_(++session_->readers <= kReadersMax) {}
  Growing(const Growing&) = delete;
  Growing& operator=(const Growing&) = delete;
  ~Growing() override { --session_->readers; }

  bool is_admitted() const { return is_admitted_; }

  net::Task<Slice> next(std::span<char>) override {
    const std::uint64_t at = offset + given_;
    while (given_ < length) {
      const std::uint64_t seen = session_->grown.version();
      const bool has_ended = session_->abandoned || session_->complete;
      const bool is_checked = session_->is_as_hinted;
      if (has_ended && !is_checked)
        co_return fail(Code::kUnavailable, "the transfer of blob {} was incomplete or failed verification",
                       session_->hints.digest->str());
      std::uint64_t there = session_->received.load(std::memory_order_acquire);
      if (!is_checked) there = std::min(there, blob_bytes - std::min(blob_bytes, kHeldBackBytes));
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
  const std::shared_ptr<Session> session_;
  const Duration patience_;  // for its next byte
  const bool is_admitted_;
  std::uint64_t given_ = 0;
};

/// From the node that gets it.
class Relayed final : public Source {
 public:
  explicit Relayed(Coming coming) : stream_(std::move(coming.stream)) {
    blob_bytes = coming.blob_bytes;
    offset = coming.offset;
    length = coming.length;
  }
  net::Task<Slice> next(std::span<char> buffer) override {
    KR_CO_TRY(const std::size_t got, co_await stream_->read(buffer));
    co_return Slice{.fd = -1, .offset = 0, .bytes = got};
  }

 private:
  const std::unique_ptr<Stream> stream_;
};

}  // namespace

Result<std::unique_ptr<Source>> Uploads::open_arriving(const Repository& repository, const Digest& digest) {
  const MonotonicTime given_up = system_clock().monotonic() - kPusherSilenceMax;
  const std::scoped_lock lock(mutex_);
  // A client that lost its connection begins anew, and leaves the old upload behind.
  std::shared_ptr<Session> newest;
  for (const auto& session : placed_) {
    if (session->hints.digest != digest || session->hints.repository != repository) continue;
    if (!session->busy && session->touched < given_up) continue;
    if (!newest || std::pair(session->busy, session->touched) > std::pair(newest->busy, newest->touched))
      newest = session;
  }
  if (!newest) return fail(Code::kNotFound, "blob {} is not being pushed to this node", digest.str());
  const std::uint64_t bytes = newest->hints.bytes.value_or(0);
  auto growing = std::make_unique<Growing>(newest, kPusherSilenceMax);
  if (bytes == 0 || !growing->is_admitted()) return fail(Code::kPending, "{} is being pushed", digest.str());
  KR_CHECK(select(*growing, digest, bytes, 0, std::nullopt));
  return growing;
}

net::Task<std::unique_ptr<Source>> BackendCache::open_coming(std::string name, Digest digest, std::uint64_t offset,
                                                             std::optional<std::uint64_t> length) {
  Error last{Code::kUnavailable, fmt::format("blob {}: all of its owners are unreachable", digest.str())};
  for (const std::string& label : owners(digest)) {
    if (label == options_.self) {
      auto opened = co_await open_coming_here(name, digest, offset, length);
      if (opened || !may_differ(opened.error().code)) co_return opened;
      last = std::move(opened).error().within(label);
      continue;
    }
    auto coming = co_await peers_.open_coming(label, name, digest, offset, length);
    if (coming) co_return std::make_unique<Relayed>(*std::move(coming));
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
  const auto run = runs_.begin(scope(), refresh, refresh_work(std::move(name), digest));
  const MonotonicTime deadline = system_clock().monotonic() + options_.fetch_wait;
  for (;;) {
    const std::uint64_t seen = run->changed.version();
    if (run->fills && !run->ended) {
      auto growing = std::make_unique<Growing>(run->upload, kSilenceMax);
      if (!growing->is_admitted())
        co_return fail(Code::kPending, "{} is in progress and already has {} readers", refresh, kReadersMax);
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
