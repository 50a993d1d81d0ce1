#pragma once
// Shortens error messages. Pure.

#include <string>
#include <string_view>

namespace kraken {

/// At most `bytes_max` bytes, which must be at least 3. Cuts out the middle, because a message starts with its subject
/// and ends with its cause.
inline std::string abbreviate(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return std::string(text);
  const auto is_inside_character = [text](std::size_t at) { return at < text.size() && (text[at] & 0xC0) == 0x80; };
  std::size_t head = (bytes_max - 3) * 2 / 3, tail = text.size() - (bytes_max - 3 - head);
  while (head > 0 && is_inside_character(head)) --head;
  while (is_inside_character(tail)) ++tail;
  return std::string(text.substr(0, head)).append("...").append(text.substr(tail));
}

}  // namespace kraken
