#pragma once
// Sends a growing blob's piece hashes in one response, as a line for each poll that its reader would have made.

#include "http/exchange.h"
#include "src/core/torrent_info.h"

namespace kraken::blobs {

/// Ends when the blob has stopped growing, or `poll` fails: the reader's next request then gets the status.
inline net::Task<void> stream_hashes(http::Exchange& exchange, TorrentInfo first,
                                     std::function<net::Task<TorrentInfo>(HashQuery)> poll) {
  http::Headers headers{{"Content-Type", "application/jsonl"}, {"X-Accel-Buffering", "no"}};
  KR_CO_CHECK(co_await exchange.start(200, std::move(headers), std::nullopt));
  for (Result<TorrentInfo> info = std::move(first); info;) {
    KR_CO_CHECK(co_await exchange.write(info->json() + "\n"));
    if (!info->growth) break;
    info = co_await poll({.known = info->hashes_end(), .waits = true});
  }
  co_return co_await exchange.finish();
}

}  // namespace kraken::blobs
