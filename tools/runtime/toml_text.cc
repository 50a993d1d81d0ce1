#include "tools/runtime/toml_text.h"

#include <span>
#include <sstream>

namespace kraken::tools::runtime {
namespace {

std::string header_of(const std::vector<std::string>& keys) {
  std::vector<std::string> quoted;
  quoted.reserve(keys.size());
  for (const std::string& key : keys)
    quoted.push_back(key.find_first_of(".:*") == std::string::npos ? key : '"' + key + '"');
  return fmt::to_string(fmt::join(quoted, "."));
}

/// Creates those that are missing.
Result<toml::table*> table_at(const std::string& path, toml::table& document, std::span<const std::string> keys) {
  toml::table* table = &document;
  for (const std::string& key : keys) {
    table = table->insert(key, toml::table{}).first->second.as_table();
    if (table == nullptr) return fail(Code::kInvalidArgument, "{}: {} is not a table", path, key);
  }
  return table;
}

/// Sets `text` to the first candidate that means `wanted`, or else to `wanted` written out.
bool choose_text(std::string& text, std::vector<std::string> candidates, const toml::table& wanted) {
  std::ostringstream rewritten;
  rewritten << wanted << '\n';
  candidates.push_back(rewritten.str());
  for (const std::string& candidate : candidates) {
    if (const auto parsed = parse_toml("", candidate); !parsed || *parsed != wanted) continue;
    text = candidate;
    return true;
  }
  return false;
}

}  // namespace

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
  KR_TRY(toml::table* const parent, table_at(path, wanted, table));
  std::vector<std::string> candidates{fmt::format("{}\n[{}]\n{}", text, header_of(table), line)};
  if (const toml::node* old = parent->get(key)) {
    candidates = {text, text.substr(0, offset_of(text, old->source().begin)) + value +
                            text.substr(offset_of(text, old->source().end))};
  } else {
    std::string& inserted = candidates.emplace_back(text.ends_with('\n') ? text : text + '\n');
    inserted.insert(offset_of(inserted, {parent->source().begin.line + 1, 1}), line);
  }
  parent->insert_or_assign(key, *assignment.get(key));
  if (choose_text(text, std::move(candidates), wanted)) return {};
  return fail(Code::kConflict, "cannot edit {}; set {} = {} in [{}]", path, key, value, fmt::join(table, "."));
}

Result<> prepend_toml(const std::string& path, std::string& text, const std::vector<std::string>& array,
                      const std::string& lines) {
  KR_TRY(const toml::table entry, parse_toml(path, lines));
  KR_TRY(toml::table wanted, parse_toml(path, text));
  KR_TRY(toml::table* const parent, table_at(path, wanted, std::span(array).first(array.size() - 1)));
  toml::array* const entries = parent->insert(array.back(), toml::array{}).first->second.as_array();
  if (entries == nullptr) return fail(Code::kInvalidArgument, "{}: {} is not an array", path, header_of(array));
  if (!entries->empty() && entries->front().is_table() && *entries->front().as_table() == entry) return {};
  const std::string table = fmt::format("[[{}]]\n{}", header_of(array), lines);
  std::string inserted = text + "\n" + table;
  if (!entries->empty())
    inserted = std::string(text).insert(offset_of(text, {entries->front().source().begin.line, 1}), table + "\n");
  entries->insert(entries->cbegin(), entry);
  if (choose_text(text, {inserted}, wanted)) return {};
  return fail(Code::kConflict, "cannot edit {}; write {} as [[tables]]", path, header_of(array));
}

}  // namespace kraken::tools::runtime
