#pragma once
// What all fuzz targets share.

#include <cstdint>
#include <string>
#include <string_view>

namespace kraken::fuzz {

/// Ends the process, which the fuzzer reports with the input.
inline void require(bool holds) {
  if (!holds) __builtin_trap();
}

inline std::string_view text_of(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

/// For results of which nothing is required but that computing them does not crash.
void ignore(const auto&... /*results*/) {}

}  // namespace kraken::fuzz
