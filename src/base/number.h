#pragma once
// Reads a number from text, strictly and regardless of the locale. Any thread may call it.

#include <charconv>
#include <cmath>
#include <optional>
#include <string_view>
#include <type_traits>

namespace kraken {

/// Returns the number that the whole of `text` spells, or nullopt if there is none or it does not fit in T.
/// Blanks, `+` and `0x` are refused, and so is `-` if T is unsigned.
/// A floating-point number is finite and decimal, whatever `base` says, and may have an exponent.
template <class T>
std::optional<T> parse_number(std::string_view text, [[maybe_unused]] int base = 10) {
  const char* const end = text.data() + text.size();
  T value{};
  std::from_chars_result parsed{};
  if constexpr (std::is_floating_point_v<T>) {
    parsed = std::from_chars(text.data(), end, value);
    if (!std::isfinite(value)) return std::nullopt;
  } else {
    parsed = std::from_chars(text.data(), end, value, base);
  }
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return value;
}

}  // namespace kraken
