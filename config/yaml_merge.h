#pragma once
// Merges YAML documents for tools that write configuration files. Pure.

#include <string>

#include "src/base/error.h"

namespace kraken::config {

/// Maps are merged, and the overlay's scalars win. The overlay's list items go first, unless the base has them already.
/// The result is in block style, without comments. kInvalidArgument unless each document is a map or empty.
Result<std::string> merge_yaml(const std::string& base, const std::string& overlay);

/// The document as JSON, with every scalar as a string. Fails like merge_yaml.
Result<std::string> yaml_as_json(const std::string& text);

}  // namespace kraken::config
