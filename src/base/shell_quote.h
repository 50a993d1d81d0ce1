#pragma once
// Values for generated Bash scripts.

#include <string>
#include <string_view>
#include <vector>

namespace kraken {

inline std::string shell_quote(std::string_view text) {
  std::string out = "'";
  for (const char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

inline std::string shell_array(const std::vector<std::string>& items) {
  std::string out;
  for (const std::string& item : items) out += (out.empty() ? "" : " ") + shell_quote(item);
  return "(" + out + ")";
}

}  // namespace kraken
