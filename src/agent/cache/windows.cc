// Space for blobs that do not fit the cache (src/p2p/window.h). The larger a window is, the further apart in time
// hosts can be and still share.

#include "src/agent/cache/storage_impl.h"
#include "src/base/log.h"
#include "src/p2p/window.h"

namespace kraken::agent {
namespace {

constexpr std::uint64_t kUsefulPieces = 64;
constexpr std::uint64_t kEvictedShare = 10;           // at most this part of the cache makes way for a window
constexpr std::uint64_t kWindowMemoryMax = 64 << 20;  // of all together
constexpr std::uint64_t kMemoryShares = 4;            // one takes this part of what is left
constexpr Duration kMemoryWait = std::chrono::minutes(15);

using TorrentPtr = std::shared_ptr<p2p::Torrent>;

net::Task<TorrentPtr> on_disk(std::shared_ptr<Storage::Impl> impl, const TorrentInfo& info) {
  const MetaInfo& metainfo = info.metainfo;
  KR_CO_TRY(const std::uint64_t unused, co_await impl->pool.run([&] { return impl->unused_bytes(); }));
  const std::uint64_t useful =
      std::min(kUsefulPieces * metainfo.piece_length, unused + impl->cached_total() / kEvictedShare);
  // Cached blobs are evicted only for what memory could not hold.
  const std::uint64_t least =
      std::max(kWindowMemoryMax / kMemoryShares + 1, p2p::kWindowPiecesMin * metainfo.piece_length);
  for (std::uint64_t bytes = std::min(std::max(unused / 2, useful), metainfo.length); bytes >= least; bytes /= 2) {
    auto claim = co_await make_room(impl, bytes);
    if (!claim) continue;
    const auto held = std::make_shared<Storage::Impl::Claim>(*std::move(claim));
    co_return co_await impl->pool.run([&] { return p2p::open_window(info, impl->options.download_dir, bytes, held); });
  }
  co_return fail(Code::kDiskFull, "no disk space for a window");
}

net::Task<TorrentPtr> in_memory(std::shared_ptr<Storage::Impl> impl, const TorrentInfo& info) {
  for (;;) {
    const auto seen = impl->window_closed.version();
    std::unique_lock lock(impl->mutex);
    const std::uint64_t left = kWindowMemoryMax - std::min(impl->window_memory, kWindowMemoryMax);
    const std::uint64_t bytes = std::min(
        std::max(left / kMemoryShares, p2p::kWindowPiecesMin * info.metainfo.piece_length), info.metainfo.length);
    const bool fits = bytes <= left || impl->window_memory == 0;
    if (fits) impl->window_memory += bytes;
    lock.unlock();
    const auto release = [impl, bytes](void*) {
      const std::scoped_lock held(impl->mutex);
      impl->window_memory -= bytes;
      impl->window_closed.notify();
    };
    if (fits) co_return p2p::open_window(info, {}, bytes, std::shared_ptr<void>(nullptr, release));
    const auto waited = co_await impl->window_closed.wait(seen, kMemoryWait);
    if (!waited && waited.error().code == Code::kDeadlineExceeded)
      co_return fail(Code::kOverloaded,
                     "the agent's disk is full, and too many blobs are already being streamed without caching");
    KR_CO_CHECK(waited);
  }
}

}  // namespace

net::Task<TorrentPtr> make_window(std::shared_ptr<Storage::Impl> impl, const TorrentInfo& info, p2p::Medium medium) {
  log::info("agent.passing_through", "digest={} bytes={} the disk is too full or too slow to cache the blob",
            info.metainfo.digest, info.metainfo.length);
  if (medium == p2p::Medium::kAny) {
    auto window = co_await on_disk(impl, info);
    if (window) co_return window;
  }
  co_return co_await in_memory(impl, info);
}

}  // namespace kraken::agent
