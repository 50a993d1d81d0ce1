#pragma once
// Entries of `backends`, from YAML.

#include <string>
#include <vector>

#include "config/backends.h"
#include "config/tree.h"

namespace kraken::backend::test {

inline Result<std::vector<config::Backend>> parse_entries(const std::string& yaml) {
  return config::backends_of(config::parse_tree(yaml, "node.yaml", {}).value());
}

/// Empty if they are valid.
inline std::string errors_in_entries(const std::string& yaml) {
  const auto entries = parse_entries(yaml);
  return entries ? "" : entries.error().detail;
}

}  // namespace kraken::backend::test
