#pragma once
// Entries of `backends`, from YAML.

#include <string>
#include <vector>

#include "config/backends.h"
#include "config/fields.h"

namespace kraken::backend::test {

inline Result<std::vector<config::Backend>> read_entries(const config::Tree& tree) {
  std::vector<config::Backend> entries;
  KR_CHECK(config::read_setting(config::binding_of(entries), tree));
  return entries;
}

inline config::Tree print_entries(std::vector<config::Backend> entries) { return config::binding_of(entries).printed; }

inline Result<std::vector<config::Backend>> parse_entries(const std::string& yaml) {
  return read_entries(config::parse_tree(yaml, "node.yaml", {}).value());
}

/// Empty if they are valid.
inline std::string errors_in_entries(const std::string& yaml) {
  const auto entries = parse_entries(yaml);
  return entries ? "" : entries.error().detail;
}

}  // namespace kraken::backend::test
