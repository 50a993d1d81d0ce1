#include "src/node/tracker/origin_pieces.h"

#include "src/node/blobs/reading/piece_hashes.h"
#include "src/node/blobs/backends/reader.h"
#include "src/node/blobs/upkeep/replicas.h"


namespace kraken::tracker {
namespace {

class OriginTorrent final : public p2p::Torrent {
 public:
  OriginTorrent(blob::Blob blob, std::shared_ptr<const MetaInfo> metainfo, std::shared_ptr<blob::PieceChecks> checks,
                std::unique_ptr<blob::MidstateLog> midstates, blobs::Service& blobs, const blob::Store& store)
      : blob_(std::move(blob)), metainfo_(std::move(metainfo)), infohash_(metainfo_->infohash()), checks_(std::move(checks)),
        midstates_(std::move(midstates)), blobs_(blobs), store_(store) {}

  const MetaInfo& metainfo() const override { return *metainfo_; }
  const InfoHash& infohash() const override { return infohash_; }
  int fd() const override { return blob_.fd.get(); }
  Bitfield have() const override { return Bitfield(metainfo_->piece_count(), true); }
  bool finished() const override { return true; }
  blob::PieceChecks* checks() const override { return checks_.get(); }
  blob::MidstateLog* midstate_log() const override { return midstates_.get(); }
  void damaged(std::uint32_t) override { blobs_.replicas.damaged(blob_.digest); }
  void note_read() override { store_.note_read(blob_); }

 private:
  const blob::Blob blob_;
  const std::shared_ptr<const MetaInfo> metainfo_;
  const InfoHash infohash_;
  const std::shared_ptr<blob::PieceChecks> checks_;
  const std::unique_ptr<blob::MidstateLog> midstates_;
  blobs::Service& blobs_;
  const blob::Store& store_;
};

class SourceTorrent final : public p2p::Torrent {
 public:
  explicit SourceTorrent(std::shared_ptr<blobs::GrowingBlob> blob) : blob_(std::move(blob)), infohash_(blob_->layout.infohash()) {}

  const MetaInfo& metainfo() const override { return blob_->layout.metainfo; }
  const InfoHash& infohash() const override { return infohash_; }
  int fd() const override { return blob_->upload->fd(); }
  Bitfield have() const override { return Bitfield(metainfo().piece_count()); }
  bool finished() const override { return false; }
  blob::PieceChecks* checks() const override { return nullptr; }
  std::shared_ptr<Midstates> midstates() const override { return blob_->upload->midstates(); }
  blob::MidstateLog* midstate_log() const override { return blob_->upload->midstate_log().get(); }
  bool is_source() const override { return true; }

  net::Task<std::optional<std::uint32_t>> wait_for_pieces(std::uint32_t known) override {
    const auto info = co_await blob_->feed.read({.known = known, .waits = true});
    if (!info && known == metainfo().piece_count()) co_return std::nullopt;
    KR_CO_CHECK(info);
    co_return info->hashes_end();
  }

 private:
  const std::shared_ptr<blobs::GrowingBlob> blob_;
  const InfoHash infohash_;
};

}  // namespace

net::Task<std::shared_ptr<p2p::Torrent>> OriginPieces::find(Digest digest, std::string) {
  if (auto growing = blobs_.hashes.find(digest)) co_return std::make_shared<SourceTorrent>(std::move(growing));
  KR_CO_CHECK(co_await pool_.run([&] { return store_.size_of(digest); }, net::Lane::kRead));
  KR_CO_TRY(const auto known, co_await blobs_.reader.metainfo(digest));
  std::shared_ptr<const MetaInfo> metainfo(known, &known->metainfo);
  std::shared_ptr<blob::PieceChecks> checks;
  std::unique_ptr<blob::MidstateLog> midstates;
  auto opened = co_await pool_.run([&]() -> Result<blob::Blob> {
    KR_TRY(blob::Blob blob, store_.open_blob(metainfo->digest));
    KR_TRY(checks, store_.checks(blob, *metainfo));
    midstates = store_.open_midstates(digest);
    return blob;
  }, net::Lane::kRead);
  if (!opened && opened.error().code == Code::kCorrupt) {
    blobs_.replicas.damaged(digest);
    co_return fail(Code::kNotFound, "{}", opened.error().detail);
  }
  if (!opened) co_return std::unexpected(std::move(opened).error());
  co_return std::make_shared<OriginTorrent>(*std::move(opened), std::move(metainfo), std::move(checks), std::move(midstates), blobs_, store_);
}

net::Task<std::shared_ptr<p2p::Torrent>> OriginPieces::create(const TorrentInfo& info, p2p::Medium) {
  co_return fail(Code::kUnsupported, "a node downloads {} only into an upload", info.metainfo.digest.str());
}

}  // namespace kraken::tracker
