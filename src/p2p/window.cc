#include "src/p2p/window.h"

#include <fcntl.h>
#include <sys/mman.h>

#include <algorithm>

namespace kraken::p2p {
namespace {

class Window final : public Torrent {
 public:
  Window(const TorrentInfo& info, UniqueFd fd, std::uint32_t pieces, std::shared_ptr<void> reservation,
         std::shared_ptr<blob::MidstateLog> log = nullptr)
      : metainfo_(info.metainfo),
        infohash_(info.infohash()),
        pieces_(pieces),
        reservation_(std::move(reservation)),
        fd_(std::move(fd)),
        log_(std::move(log)) {}

  const MetaInfo& metainfo() const override { return metainfo_; }
  const InfoHash& infohash() const override { return infohash_; }
  int fd() const override { return fd_.get(); }
  Bitfield have() const override { return Bitfield(metainfo_.piece_count()); }
  blob::PieceChecks* checks() const override { return &checks_; }
  blob::MidstateLog* midstate_log() const override { return log_.get(); }
  bool finished() const override { return false; }
  std::uint32_t window() const override { return pieces_; }

 private:
  const MetaInfo metainfo_;
  const InfoHash infohash_;
  const std::uint32_t pieces_;
  const std::shared_ptr<void> reservation_;
  const UniqueFd fd_;
  const std::shared_ptr<blob::MidstateLog> log_;
  mutable blob::PieceChecks checks_{metainfo_.length, metainfo_.piece_length};
};

}  // namespace

Result<std::shared_ptr<Torrent>> open_window(const TorrentInfo& info, const std::filesystem::path& directory,
                                             std::uint64_t bytes, std::shared_ptr<void> reservation) {
  UniqueFd fd(directory.empty() ? ::memfd_create("kraken-window", MFD_CLOEXEC)
                                : ::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  if (!fd) return fail_errno(errno, "creating a temporary file");
  const std::uint64_t fitting = bytes >= info.metainfo.length ? kPiecesMax : bytes / info.metainfo.piece_length;
  const auto pieces = std::max(static_cast<std::uint32_t>(fitting), kWindowPiecesMin);
  auto window = std::make_shared<Window>(info, std::move(fd), pieces, std::move(reservation));
  KR_CHECK(erase_piece(*window, 0));
  return window;
}

Result<std::shared_ptr<Torrent>> window_over(const TorrentInfo& info, int fd, std::shared_ptr<blob::MidstateLog> log,
                                             std::shared_ptr<void> reservation) {
  UniqueFd own(::fcntl(fd, F_DUPFD_CLOEXEC, 0));
  if (!own) return fail_errno(errno, "duplicating a file descriptor");
  return std::make_shared<Window>(info, std::move(own), kPiecesMax, std::move(reservation), std::move(log));
}

Result<> erase_piece(const Torrent& window, std::uint32_t piece) {
  const MetaInfo& metainfo = window.metainfo();
  if (::fallocate(window.fd(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                  static_cast<off_t>(metainfo.piece_offset(piece)), static_cast<off_t>(metainfo.piece_length)) != 0)
    return fail_errno(errno, "freeing part of a temporary file");
  return {};
}

}  // namespace kraken::p2p
