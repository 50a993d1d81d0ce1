#include "src/node/origin_pieces.h"

namespace kraken::node {
namespace {

class OriginTorrent final : public p2p::Torrent {
 public:
  OriginTorrent(blob::Blob blob, std::shared_ptr<const MetaInfo> metainfo, std::shared_ptr<blob::PieceChecks> checks,
                std::shared_ptr<Midstates> midstates, blobs::Service& blobs)
      : blob_(std::move(blob)), metainfo_(std::move(metainfo)), infohash_(metainfo_->infohash()), checks_(std::move(checks)),
        midstates_(std::move(midstates)), blobs_(blobs) {}

  const MetaInfo& metainfo() const override { return *metainfo_; }
  const InfoHash& infohash() const override { return infohash_; }
  int fd() const override { return blob_.fd.get(); }
  Bitfield have() const override { return Bitfield(metainfo_->piece_count(), true); }
  bool finished() const override { return true; }
  blob::PieceChecks& checks() const override { return *checks_; }
  std::shared_ptr<Midstates> midstates() const override { return midstates_; }
  void damaged(std::uint32_t) override { blobs_.damaged(blob_.digest); }

  Result<> mark(std::uint32_t) override { return fail(Code::kUnsupported, "a node's blobs are read-only in the swarm"); }
  Result<> finish() override { return fail(Code::kUnsupported, "a node's blobs are read-only in the swarm"); }
  void discard() override {}

 private:
  const blob::Blob blob_;
  const std::shared_ptr<const MetaInfo> metainfo_;
  const InfoHash infohash_;
  const std::shared_ptr<blob::PieceChecks> checks_;
  const std::shared_ptr<Midstates> midstates_;
  blobs::Service& blobs_;
};

}  // namespace

net::Task<std::shared_ptr<p2p::Torrent>> OriginPieces::find(Digest digest, std::string) {
  KR_CO_TRY(auto metainfo, co_await blobs_.metainfo(digest));
  std::shared_ptr<blob::PieceChecks> checks;
  auto opened = co_await pool_.run([this, &metainfo, &checks]() -> Result<blob::Blob> {
    KR_TRY(blob::Blob blob, store_.open_blob(metainfo->digest));
    KR_TRY(checks, store_.checks(blob, *metainfo));
    return blob;
  });
  if (!opened && opened.error().code == Code::kCorrupt) {
    blobs_.damaged(digest);
    co_return fail(Code::kNotFound, "{}", opened.error().detail);
  }
  if (!opened) co_return std::unexpected(std::move(opened).error());
  co_return std::make_shared<OriginTorrent>(*std::move(opened), std::move(metainfo), std::move(checks), store_.midstates(digest), blobs_);
}

net::Task<std::shared_ptr<p2p::Torrent>> OriginPieces::create(MetaInfo) {
  co_return fail(Code::kUnsupported, "nodes do not download blobs from the swarm");
}

}  // namespace kraken::node
