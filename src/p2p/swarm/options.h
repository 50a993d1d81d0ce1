#pragma once
// What of the swarm's policy can be set, and the number that names a connection. Threads: plain values.

#include <algorithm>
#include <cstdint>

#include "src/base/clock.h"
#include "src/base/strong.h"

namespace kraken::p2p::swarm {

using namespace std::chrono_literals;

/// A connection of this torrent, unique in the process.
using ConnectionId = Strong<std::uint32_t, struct ConnectionIdTag>;

/// Unanswered requests that one connection may carry: at most, and to a peer that names no limit, like Uber Kraken's.
inline constexpr std::uint32_t kRequestsMax = 192;
inline constexpr std::uint32_t kLegacyRequestsMax = 16;
/// Of adjacent pieces that travel as one payload.
inline constexpr std::uint32_t kRunPiecesMax = 16;
inline constexpr std::uint32_t kRunBytesMax = 512 << 10;

/// How hard a requested piece is to get elsewhere, hardest first.
enum class Scarcity : std::uint8_t { kOnlyCopy, kRare, kCommon };

/// A host's place, by peer id, among the few that fetch a blob.
struct Turn {
  std::uint32_t place = 0;
  std::uint32_t of = 0;  // 0: they are too many to know each other
};

struct Options {
  std::uint32_t dial_until = 8;        // connections of the torrent up to which this host dials
  std::uint32_t connections_max = 24;  // in and out
  std::uint32_t far_links = 1;         // to other zones, up to which it dials
  std::uint32_t outstanding = 8;       // whole-piece requests wanted under way over all useful connections
  std::uint32_t outstanding_each_max = 5;
  std::uint32_t candidates_max = 256;  // pieces looked at for one choice
  /// A piece is overdue when this host has this share of the blob more than lies before it.
  double slack = 0.125;
  /// Where other leechers are connected, the piece that a local reader has waited for so long (and twice the usual
  /// service time) is asked for before all others. Without them a reader gets strict order.
  Duration urgent_after = 100ms;
  Duration hurry_after = 200ms;      // after this (and four service times) it is also requested from a busy neighbour
  Duration reader_wait_max = 10s;    // caps both waits, however long pieces take
  Duration refused_pause = 1s;       // a peer that closed before its handshake
  Duration failed_pause = 30s;       // one that could not be reached, or broke the rules
  Duration lonely_pause = 2s;        // instead of failed_pause while nobody useful is connected
  Duration silence_min = 500ms;      // a giver owing a piece may be silent this long, or silence_factor times
  std::uint32_t silence_factor = 8;  // the usual service time, whichever is longer
  std::uint32_t samples_min = 8;     // until so many pieces have come, both count four times
  Duration silence_max = 16s;
  Duration silent_pause = 5s;  // one that was closed for its silence
  bool pauses = true;          // stock's disable_blacklist turns pauses off; bans stay

  /// `scaled` is a multiple of the service time, and zero before the first piece.
  Duration reader_wait(Duration least, Duration scaled) const {
    return scaled == Duration::zero() ? silence_min : std::clamp(scaled, least, reader_wait_max);
  }
};

}  // namespace kraken::p2p::swarm
