#pragma once
// Prints and parses times. All of them are in UTC, so no time zone database is needed. The bodies are in the source
// file because <format> and chrono's parser are slow to compile. Threads: any.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/clock.h"

namespace kraken {

enum class TimeForm : std::uint8_t {
  kRfc3339,   // 2025-01-31T12:00:19Z
  kDateTime,  // 2025-01-31T12:00:19
  kDate,      // 2025-01-31
  kCompact,   // 20250131T120019Z
  kHttp,      // Fri, 31 Jan 2025 12:00:19 GMT
};

enum class TimeParsing : std::uint8_t {
  /// This is for what others write. Whatever follows the time is ignored, including a fraction of a second or an offset
  /// after kDateTime. The latest time is in 2255, so that a caller can add years to it without an overflow.
  kLenient,
  /// This is for our own messages. Nothing may follow the time. It can be in 2261, WallTime's last full year.
  kStrict,
};

/// A time outside the years 0 to 9999 is printed as the nearest one within them.
std::string format_time(std::chrono::sys_seconds time, TimeForm form);
inline std::string format_time(WallTime time, TimeForm form) {
  return format_time(std::chrono::floor<std::chrono::seconds>(time), form);
}

/// Returns nothing if the text does not have that form, or if the time is before 1970 or too late.
std::optional<WallTime> parse_time(std::string_view text, TimeForm form, TimeParsing parsing = TimeParsing::kLenient);

/// Unlike WallTime, the result can hold any number that a message or a file contains.
inline std::chrono::sys_seconds from_unix_seconds(std::int64_t seconds) {
  return std::chrono::sys_seconds(std::chrono::seconds(seconds));
}

}  // namespace kraken
