#include "src/core/zone.h"

#include <string>

#include "src/base/text.h"
#include "src/core/digest.h"

namespace kraken {
namespace {

constexpr std::string_view kZoneMark = "zone";
constexpr std::size_t kZoneBytes = 4;

}  // namespace

PeerId in_zone(const PeerId& id, std::string_view zone) {
  if (zone.empty()) return id;
  const std::string name = lower_case(zone);
  std::string raw(kZoneMark);
  raw += Digest::of(name).raw().substr(0, kZoneBytes);
  raw += id.raw().substr(raw.size());
  return PeerId::from_raw(raw).value();
}

Zone Zone::named(std::string_view name) { return of(in_zone({}, name)); }

Zone Zone::of(const PeerId& id) {
  Zone zone;
  if (!id.raw().starts_with(kZoneMark)) return zone;
  for (const char byte : id.raw().substr(kZoneMark.size(), kZoneBytes))
    zone.hash = zone.hash << 8 | static_cast<std::uint8_t>(byte);
  return zone;
}

}  // namespace kraken
