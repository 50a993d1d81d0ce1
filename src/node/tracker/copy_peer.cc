#include "src/node/tracker/copy_peer.h"

#include "src/node/blobs/reading/describer.h"
#include "src/p2p/window.h"

namespace kraken::tracker {
namespace {

class DownloadReader final : public blobs::SwarmReader {
 public:
  DownloadReader(p2p::Scheduler& scheduler, std::string name, TorrentInfo info)
      : scheduler_(scheduler), name_(std::move(name)), info_(std::move(info)) {}

  const MetaInfo& metainfo() const override { return info_.metainfo; }
  net::Task<void> start(std::shared_ptr<blob::Upload> into) override {
    // The swarm keeps the file open after the copy has ended. The upload tells the ledger so.
    KR_CO_TRY(auto file, p2p::window_over(info_, into->fd(), into->midstate_log(), into));
    KR_CO_TRY(download_, co_await scheduler_.download_into(name_, info_, std::move(file)));
    co_return Result<>();
  }
  net::Task<blob::VerifiedPieces> next(Duration timeout) override {
    KR_CO_TRY(const std::uint64_t readable, co_await download_->readable(offset_, timeout));
    blob::VerifiedPieces verified;
    for (const std::uint64_t end = offset_ + readable; offset_ < end; offset_ += verified.pieces.back().bytes) {
      const std::uint32_t piece = metainfo().piece_at(offset_);
      const auto sum = download_->checks().sum_of(piece);
      if (!sum) co_return fail(Code::kCorrupt, "piece {} of {} is corrupt on disk", piece, metainfo().digest);
      verified.pieces.push_back({metainfo().piece_bytes(piece), *sum});
    }
    if (offset_ == metainfo().length) verified.digest = metainfo().digest;
    co_return verified;
  }
  net::Task<void> leave() override {
    if (download_) KR_CO_CHECK(co_await download_->cancel());
    co_return Result<>();
  }

 private:
  p2p::Scheduler& scheduler_;
  const std::string name_;
  const TorrentInfo info_;
  std::shared_ptr<p2p::Download> download_;
  std::uint64_t offset_ = 0;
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
  if (!info->is_hashed()) co_return fail(Code::kUnavailable, "no node has the piece hashes of {}", digest);
  co_return std::make_unique<DownloadReader>(scheduler, std::move(name), *std::move(info));
}

net::Task<p2p::AnnounceReply> CopyPeer::announce(InfoHash, Digest digest, PeerInfo, p2p::Claim claim) {
  if (claim.is_growing) {
    KR_CO_TRY(const TorrentInfo info, co_await describe(claim.repository, digest, {.known = HashQuery::kNone}));
    if (info.growth) co_return p2p::AnnounceReply{.peers = holders_.of_growing(blobs_.describer.swarm_nodes(info))};
  }
  KR_CO_TRY(auto holders, co_await holders_.holders(digest));
  co_return p2p::AnnounceReply{.peers = std::move(holders)};
}

net::Task<std::string> CopyPeer::part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes,
                                      std::size_t) {
  const http::Range range{offset, bytes};
  KR_CO_TRY(const auto source, co_await store_.open(content::Permit::for_replication(std::move(ns)), digest,
                                                    {.range = range, .waits = false}));
  KR_CO_CHECK(co_await source->expect(std::vector{range}));
  co_return co_await content::read_all(*source, bytes);
}

}  // namespace kraken::tracker
