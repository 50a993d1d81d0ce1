#include "src/node/copy_peer.h"

#include "src/blobs/reading/refresh.h"
#include "src/net/file_pool.h"
#include "src/p2p/window.h"

namespace kraken::node {
namespace {

class DownloadReader final : public blobs::SwarmReader {
 public:
  DownloadReader(p2p::Scheduler& scheduler, net::FilePool& pool, std::string name, TorrentInfo info)
      : scheduler_(scheduler), pool_(pool), name_(std::move(name)), info_(std::move(info)) {}

  const MetaInfo& metainfo() const override { return info_.metainfo; }
  net::Task<void> start(int fd) override {
    KR_CO_TRY(auto file, p2p::window_over(info_, fd));
    KR_CO_TRY(download_, co_await scheduler_.download_into(name_, info_, std::move(file)));
    co_return Result<>();
  }
  net::Task<std::size_t> read(std::uint64_t offset, std::span<char> into, Duration timeout) override {
    KR_CO_TRY(const std::uint64_t bytes, co_await download_->readable(offset, timeout));
    co_return co_await pool_.run(
        [&] { return file::read_at(download_->fd(), into.first(std::min(bytes, into.size())), offset); });
  }
  net::Task<void> leave() override {
    if (download_) KR_CO_CHECK(co_await download_->cancel());
    co_return Result<>();
  }

 private:
  p2p::Scheduler& scheduler_;
  net::FilePool& pool_;
  const std::string name_;
  const TorrentInfo info_;
  std::shared_ptr<p2p::Download> download_;
};

}  // namespace

net::Task<std::unique_ptr<blobs::SwarmReader>> CopyPeer::join(p2p::Scheduler& scheduler, std::string name,
                                                              Digest digest) {
  constexpr int kAttemptsMax = 20;
  auto info = co_await describe(name, digest, {});
  for (int attempt = 1; !info && info.error().code == Code::kPending && attempt < kAttemptsMax; ++attempt)
    info = co_await describe(name, digest, {});
  // A poll fails for a lost blob. Its copy would stall and start another fetch, which would start more copies.
  if (info && !info->growth) info = co_await describe(name, digest, {.waits = true});
  if (!info) co_return fail(Code::kUnavailable, "{}", info.error().detail);
  co_return std::make_unique<DownloadReader>(scheduler, pool_, std::move(name), *std::move(info));
}

net::Task<p2p::AnnounceReply> CopyPeer::announce(InfoHash, Digest digest, PeerInfo, p2p::Claim claim) {
  if (claim.is_growing) {
    KR_CO_TRY(const TorrentInfo info, co_await describe(claim.repository, digest, {.known = HashQuery::kNone}));
    if (info.growth) co_return p2p::AnnounceReply{.peers = holders_.of_growing(blobs_.swarm_nodes(info))};
  }
  KR_CO_TRY(auto holders, co_await holders_.holders(digest));
  co_return p2p::AnnounceReply{.peers = std::move(holders)};
}

net::Task<std::string> CopyPeer::part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes,
                                      std::size_t) {
  blobs::Wanted wanted{.name = std::move(ns), .digest = digest, .offset = offset, .length = bytes};
  KR_CO_TRY(const auto source, co_await blobs::open_or_refresh(blobs_, std::move(wanted), Duration::zero()));
  co_return co_await blobs::read_all(*source);
}

}  // namespace kraken::node
