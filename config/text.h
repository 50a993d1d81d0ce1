#pragma once
// A configuration file before it is YAML: its encoding and line ends, and what YAML would take for something else than
// people meant. Lines count from 1. Threads: pure functions.

#include <cstddef>
#include <string>
#include <string_view>

namespace kraken::config {

/// UTF-8 whose lines end with \n, without a byte-order mark, and with plain spaces between words; from UTF-8 or UTF-16
/// and any line ends. Bytes that are no UTF-8 stay.
std::string plain_text(std::string bytes);
bool is_utf8(std::string_view text);

/// The first line that is indented by a tab; 0: none is.
int tabbed_line(std::string_view text);

struct Quote {
  int opens = 0;   // 0: no quote stands there
  int closes = 0;  // 0: never
  /// It runs over a line that is not indented below its key, and so is no long value but lacks its closing quote.
  bool takes_keys = false;
};
/// Of the value that begins at `position`, behind its anchor and tag.
/// `line` is that of `position`.
Quote quote_at(std::string_view text, std::size_t position, int line);

}  // namespace kraken::config
