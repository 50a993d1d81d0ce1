#pragma once
// Trims and splits text without copying it, and changes the case of ASCII letters whatever the locale is.
// Any thread may call these.

#include <algorithm>
#include <ranges>
#include <string>
#include <string_view>

namespace kraken {

/// The optional whitespace of HTTP.
inline constexpr std::string_view kSpaceOrTab = " \t";

inline std::string_view trim_start(std::string_view text, std::string_view characters) {
  return text.substr(std::min(text.find_first_not_of(characters), text.size()));
}
inline std::string_view trim_end(std::string_view text, std::string_view characters) {
  return text.substr(0, text.find_last_not_of(characters) + 1);
}
inline std::string_view trim(std::string_view text, std::string_view characters = kSpaceOrTab) {
  return trim_end(trim_start(text, characters), characters);
}

inline std::string_view leading_digits(std::string_view text) {
  return text.substr(0, text.find_first_not_of("0123456789"));
}

/// Returns a lazy range of the parts between the separators, empty ones included. Empty text has no parts.
template <class Separator>
auto split(std::string_view text, Separator separator) {
  return std::views::split(text, separator) |
         std::views::transform([](auto part) { return std::string_view(part.begin(), part.end()); });
}

constexpr char lower_letter(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }
std::string lower_case(std::string_view text);
std::string upper_case(std::string_view text);

}  // namespace kraken
