#pragma once
// Builds the text of a command's values. Threads: pure functions.

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <vector>

namespace kraken::tools {

/// The first row is the head.
using Rows = std::vector<std::vector<std::string>>;

/// Aligns the columns.
std::string format_table(const Rows& rows);

/// For a table's cell.
inline std::string or_dash(const std::string& text) { return text.empty() ? "-" : text; }

/// Returns "1 blob" or "2 blobs".
std::string plural(std::uint64_t count, std::string_view noun);

template <class... Args>
void append_to(std::string& text, fmt::format_string<Args...> pattern, Args&&... args) {
  text += fmt::format(pattern, std::forward<Args>(args)...);
}

}  // namespace kraken::tools
