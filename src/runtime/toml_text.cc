#include "src/runtime/toml_text.h"

#include <sstream>

namespace kraken::tools::runtime {

Result<toml::table> parse_toml(const std::string& path, const std::string& text) {
  try {
    return toml::parse(text);
  } catch (const toml::parse_error& error) {
    return fail(Code::kInvalidArgument, "{}:{}: {}", path, error.source().begin.line, error.description());
  }
}

std::size_t offset_of(const std::string& text, toml::source_position position) {
  std::size_t offset = text.starts_with("\xEF\xBB\xBF") ? 3 : 0;
  while (--position.line > 0 && offset < text.size()) offset = std::min(text.find('\n', offset), text.size() - 1) + 1;
  while (--position.column > 0 && offset < text.size())  // columns count code points
    for (++offset; offset < text.size() && (text[offset] & 0xC0) == 0x80;) ++offset;
  return offset;
}

std::vector<std::string> strings_of(toml::node_view<const toml::node> array) {
  std::vector<std::string> strings;
  if (const toml::array* items = array.as_array())
    for (const toml::node& item : *items) strings.emplace_back(item.value_or(""));
  return strings;
}

Result<> set_toml(const std::string& path, std::string& text, const std::vector<std::string>& table,
                  const std::string& key, const std::string& value) {
  const std::string line = fmt::format("  {} = {}\n", key, value);
  KR_TRY(const toml::table assignment, parse_toml(path, line));
  KR_TRY(toml::table wanted, parse_toml(path, text));
  toml::table* parent = &wanted;
  std::vector<std::string> header;
  for (const std::string& name : table) {
    header.push_back(name.find_first_of(".:*") == std::string::npos ? name : '"' + name + '"');
    parent = parent->insert(name, toml::table{}).first->second.as_table();
    if (parent == nullptr) return fail(Code::kInvalidArgument, "{}: {} is not a table", path, name);
  }
  std::vector<std::string> candidates{fmt::format("{}\n[{}]\n{}", text, fmt::join(header, "."), line)};
  if (const toml::node* old = parent->get(key)) {
    candidates = {text, text.substr(0, offset_of(text, old->source().begin)) + value +
                            text.substr(offset_of(text, old->source().end))};
  } else {
    std::string& inserted = candidates.emplace_back(text.ends_with('\n') ? text : text + '\n');
    inserted.insert(offset_of(inserted, {parent->source().begin.line + 1, 1}), line);
  }
  parent->insert_or_assign(key, *assignment.get(key));
  std::ostringstream rewritten;
  rewritten << wanted << '\n';
  candidates.push_back(rewritten.str());
  for (const std::string& candidate : candidates) {
    if (const auto parsed = parse_toml(path, candidate); !parsed || *parsed != wanted) continue;
    text = candidate;
    return {};
  }
  return fail(Code::kConflict, "cannot edit {}; set {} = {} in [{}]", path, key, value, fmt::join(table, "."));
}

}  // namespace kraken::tools::runtime
