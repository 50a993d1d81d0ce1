#pragma once
// Which parts of a blob a host has, coarse enough to be drawn. Threads: pure.

#include <algorithm>
#include <string>

#include "src/core/bitfield.h"

namespace kraken::p2p::swarm {

/// A digit for each of at most 64 equal parts, from 0: next to nothing of it, to 9: all.
inline std::string piece_map(const Bitfield& have) {
  const std::uint32_t parts = std::min(have.size(), 64U);
  std::string map;
  for (std::uint32_t part = 0; part < parts; ++part) {
    const std::uint32_t first = part * have.size() / parts;
    const std::uint32_t end = (part + 1) * have.size() / parts;
    std::uint32_t here = 0;
    for (std::uint32_t piece = first; piece < end; ++piece) here += have.test(piece) ? 1 : 0;
    map += static_cast<char>('0' + 9 * here / (end - first));
  }
  return map;
}

}  // namespace kraken::p2p::swarm
