#pragma once
// Window: storage for a blob that this host passes on without keeping it. It is a sparse file without a name, from
// which the scheduler removes the pieces behind the readers. Threads: as Torrent.

#include <filesystem>

#include "src/p2p/piece_store.h"

namespace kraken::p2p {

/// The piece that a reader finishes and the one that it waits for.
inline constexpr std::uint32_t kWindowPiecesMin = 2;

/// A window of `bytes` in `directory`, or in memory if that is empty. It holds `reservation` while it lives.
/// Fails if the file system cannot free part of a file. May block.
Result<std::shared_ptr<Torrent>> open_window(const TorrentInfo& info, const std::filesystem::path& directory,
                                             std::uint64_t bytes, std::shared_ptr<void> reservation);

/// A window as large as the blob, in a file that the caller keeps. The midstates of its pieces go to `log`.
Result<std::shared_ptr<Torrent>> window_over(const TorrentInfo& info, int fd, std::shared_ptr<blob::MidstateLog> log,
                                             std::shared_ptr<void> reservation);

/// Frees a piece's space. The kernel may zero its pages in place, so a window must never be read by sendfile.
Result<> erase_piece(const Torrent& window, std::uint32_t piece);

}  // namespace kraken::p2p
