#pragma once
// Makes untrusted text safe for a log line or a terminal.

#include <string>
#include <string_view>

namespace kraken {

/// Writes control characters (C0, DEL and C1) and malformed UTF-8 as `\xNN`. Other text is unchanged.
std::string printable(std::string_view text);

}  // namespace kraken
