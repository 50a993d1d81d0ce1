#pragma once
// Inspects untrusted JSON without building its tree, which can take thirty times the size of the text.

#include <cstddef>
#include <string_view>

namespace kraken {

struct JsonShape {
  std::size_t depth = 0;
  std::size_t values = 1;  // an upper bound: an empty array or object counts twice
};

/// Does not validate. For malformed text, the result bounds what a parser builds before it fails.
JsonShape json_shape(std::string_view text);

bool is_json_object(std::string_view text);

}  // namespace kraken
