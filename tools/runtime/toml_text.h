#pragma once
// Edits TOML as text, to keep its comments and the order of its tables. Pure.

#include <toml++/toml.h>

#include <string>
#include <vector>

#include "src/base/error.h"

namespace kraken::tools::runtime {

/// `path` is for the error.
Result<toml::table> parse_toml(const std::string& path, const std::string& text);
std::size_t offset_of(const std::string& text, toml::source_position position);
/// The strings of an array; none for any other value.
std::vector<std::string> strings_of(toml::node_view<const toml::node> array);

/// Sets `key` in the table with those keys to `value`, which is TOML. If the layout allows no edit in place, the
/// document is written again without comments.
Result<> set_toml(const std::string& path, std::string& text, const std::vector<std::string>& table,
                  const std::string& key, const std::string& value);

/// Makes the table with these `lines` the first of the array with those keys, unless it is already. Comments are kept
/// as by set_toml.
Result<> prepend_toml(const std::string& path, std::string& text, const std::vector<std::string>& array,
                      const std::string& lines);

}  // namespace kraken::tools::runtime
