#include "src/p2p/context.h"

namespace kraken::p2p {

Metrics::Metrics()
    : from_origins(metrics::counter("kr_p2p_received_bytes_total", "Piece bytes received and verified, by source",
                                    {{"from", "origin"}})),
      from_peers(metrics::counter("kr_p2p_received_bytes_total", "Piece bytes received and verified, by source",
                                  {{"from", "peer"}})),
      fallback(metrics::counter("kraken_p2p_fallback_bytes_total",
                                "Piece bytes fetched from nodes over HTTP because a peer-to-peer download stalled")),
      ranges(metrics::counter("kraken_p2p_range_bytes_total",
                              "Bytes of clients' ranges fetched from nodes over HTTP instead of as whole pieces")),
      across_zones(metrics::counter("kraken_p2p_cross_zone_bytes_total",
                                    "Piece bytes received from agents and nodes that name another zone")),
      given(metrics::counter("kr_p2p_given_bytes_total", "Piece bytes sent to peers")),
      pieces_given(metrics::counter("kr_p2p_given_pieces_total", "Pieces sent to peers")),
      bad_pieces(metrics::counter("kr_p2p_bad_pieces_total",
                                  "Received pieces that failed their checksum; their senders are banned")),
      discarded(metrics::counter("kr_p2p_discarded_pieces_total", "Received pieces discarded as duplicates")),
      dials_failed(metrics::counter("kr_p2p_dials_failed_total", "Failed outgoing peer connections")),
      dialled(metrics::counter("kraken_p2p_handshakes_total", "Outgoing peer handshakes, by connection",
                               {{"connection", "new"}})),
      reused(metrics::counter("kraken_p2p_handshakes_total", "Outgoing peer handshakes, by connection",
                              {{"connection", "reused"}})),
      refused(metrics::counter("kr_p2p_refused_total", "Peer handshakes rejected for lack of connection capacity")),
      denied(metrics::counter("kraken_p2p_denied_total",
                              "Peer handshakes rejected for a missing or invalid capability or certificate")),
      downloads_done(metrics::counter("kr_p2p_downloads_total", "Finished peer-to-peer downloads, by result",
                                      {{"result", "done"}})),
      downloads_failed(metrics::counter("kr_p2p_downloads_total", "Finished peer-to-peer downloads, by result",
                                        {{"result", "failed"}})),
      links(metrics::gauge("kr_p2p_connections", "Peer connections that carry a blob")),
      torrents(metrics::gauge("kr_p2p_torrents", "Torrents in memory")) {
  for (std::size_t i = 0; i < kBreachCount; ++i)
    breaches[i] =
        &metrics::counter("kr_p2p_protocol_violations_total", "Peer connections closed because of a protocol violation",
                          {{"reason", std::string(name_of(static_cast<Breach>(i)))}});
}

Duration delay(TokenBucket& bucket, std::uint64_t bytes) {
  constexpr Duration kBurst =
      std::chrono::milliseconds(200);  // of an unused limit is made up for: pieces come in waves
  return std::max(bucket.take(now() - kBurst, bytes) - kBurst, Duration::zero());
}

net::Task<void> pause(Duration delay) {
  if (delay > Duration::zero()) co_return co_await net::sleep_for(delay);
  co_return Result<>{};
}

}  // namespace kraken::p2p
