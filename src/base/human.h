#pragma once
// Sizes, durations and times as people read them. Threads: any.

#include <string>

#include "src/base/clock.h"
#include "src/base/time_text.h"

namespace kraken {

/// "1.4 GB", "512 B"; powers of 1024 as in the configuration.
std::string human_bytes(double bytes);
/// "3d 4h", "2.5 s", "14 ms".
std::string human_duration(double seconds);

/// "2025-01-31T12:00:19Z"
inline std::string to_rfc3339(WallTime time) { return format_time(time, TimeForm::kRfc3339); }

inline double in_seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

}  // namespace kraken
