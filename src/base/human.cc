#include "src/base/human.h"

#include <fmt/chrono.h>

#include <ctime>

namespace kraken {

std::string human_bytes(double bytes) {
  static constexpr const char* kUnits[] = {"B", "KB", "MB", "GB", "TB", "PB"};
  std::size_t unit = 0;
  while (bytes >= 1024 && unit + 1 < std::size(kUnits)) {
    bytes /= 1024;
    ++unit;
  }
  return unit == 0 ? fmt::format("{:.0f} B", bytes) : fmt::format("{:.1f} {}", bytes, kUnits[unit]);
}

std::string human_duration(double seconds) {
  if (seconds < 1) return fmt::format("{:.0f} ms", seconds * 1000);
  if (seconds < 60) return fmt::format("{:.1f} s", seconds);
  const auto whole = static_cast<long>(seconds);
  if (whole < 3600) return fmt::format("{}m {}s", whole / 60, whole % 60);
  if (whole < 86400) return fmt::format("{}h {}m", whole / 3600, whole % 3600 / 60);
  return fmt::format("{}d {}h", whole / 86400, whole % 86400 / 3600);
}

std::string to_rfc3339(WallTime time) {
  return fmt::format("{:%FT%TZ}", fmt::gmtime(WallTime::clock::to_time_t(time)));
}

std::optional<WallTime> from_rfc3339(const std::string& text) {
  std::tm parts{};
  const char* const rest = ::strptime(text.c_str(), "%FT%TZ", &parts);
  if (rest == nullptr || *rest != 0 || parts.tm_year < 70 || parts.tm_year > 361)
    return std::nullopt;  // WallTime's range
  return WallTime::clock::from_time_t(::timegm(&parts));
}

}  // namespace kraken
