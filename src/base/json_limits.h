#pragma once
// The limits under which JSON is read (json.h).

#include <cstddef>
#include <span>
#include <string_view>

namespace kraken {

/// The defaults admit the largest documents that Kraken writes. A reader of somebody else's input sets lower ones.
struct JsonLimits {
  std::size_t bytes = 256 << 20;
  /// A tree takes up to 100 bytes for each value, however short its text is.
  std::size_t values = 2'000'000;
  /// Copying and printing recurse. A manifest may have 64 levels, and a list of referrers adds some.
  std::size_t depth = 72;
  /// These members of the outermost object are left out, and their values do not count.
  std::span<const std::string_view> skipped = {};
};

}  // namespace kraken
