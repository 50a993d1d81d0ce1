#include "src/p2p/swarm/zone.h"

#include <cctype>
#include <string>

#include "src/core/digest.h"

namespace kraken::p2p::swarm {
namespace {

constexpr std::string_view kZoneMark = "zone";
constexpr std::size_t kZoneBytes = 4;

/// "": none.
std::string_view zone_of(const PeerId& id) {
  return id.raw().starts_with(kZoneMark) ? id.raw().substr(kZoneMark.size(), kZoneBytes) : std::string_view();
}

}  // namespace

PeerId in_zone(const PeerId& id, std::string_view zone) {
  if (zone.empty()) return id;
  std::string name(zone);
  for (char& letter : name) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
  std::string raw(kZoneMark);
  raw += Digest::of(name).raw().substr(0, kZoneBytes);
  raw += id.raw().substr(raw.size());
  return PeerId::from_raw(raw).value();
}

bool are_apart(const PeerId& one, const PeerId& other) {
  return !zone_of(one).empty() && !zone_of(other).empty() && zone_of(one) != zone_of(other);
}

}  // namespace kraken::p2p::swarm
