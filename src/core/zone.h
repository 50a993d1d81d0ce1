#pragma once
// Network zones. An agent's zone is part of its peer ID, so that it passes unchanged through every tracker and
// handshake, Uber Kraken's too (docs/design/peer-protocol.md). Threads: plain values.

#include <cstdint>
#include <string_view>

#include "src/core/peer.h"

namespace kraken {

struct Zone {
  std::uint32_t hash = 0;  // of its name; 0: unknown

  /// Case is ignored; "" is unknown.
  static Zone named(std::string_view name);
  static Zone of(const PeerId& id);
  bool is_known() const { return hash != 0; }
  friend bool operator==(Zone, Zone) = default;
};

/// The ID of that peer in this zone; "": the ID as it is.
PeerId in_zone(const PeerId& id, std::string_view zone);
/// Both zones are known, and they differ.
inline bool are_apart(Zone one, Zone other) { return one.is_known() && other.is_known() && one != other; }
inline bool are_apart(const PeerId& one, const PeerId& other) { return are_apart(Zone::of(one), Zone::of(other)); }

}  // namespace kraken
