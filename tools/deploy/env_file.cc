#include "tools/deploy/env_file.h"

#include <algorithm>
#include <cctype>

namespace kraken::tools::deploy {
namespace {

/// Parses one line.
class AssignmentParser {
 public:
  AssignmentParser(std::string_view line, const Environment& lookup) : rest_(line), lookup_(lookup) {}

  /// The name is empty if the line assigns nothing.
  Result<std::pair<std::string, std::string>> parse() {
    blanks();
    const bool is_exported = take("export ") || take("export\t");
    blanks();
    if (rest_.empty() || take("#")) return {};
    const std::string key = name();
    blanks();
    if (is_exported && !rest_.contains('=')) return {};
    if (key.empty() || !take("=")) return fail(Code::kInvalidArgument, "expected NAME=value");
    std::string value;
    for (bool is_first = true;; is_first = false) {
      const std::string_view gap = blanks();
      if (rest_.empty() || (!gap.empty() && take("#"))) return std::pair(key, value);
      const auto next = part(false, 0);
      if (!next) return std::unexpected(next.error().within(key));
      value += (is_first ? "" : std::string(gap)) + *next;
      if (value.size() > kValueBytesMax) return fail(Code::kInvalidArgument, "{} is too long", key);
    }
  }

 private:
  static constexpr int kNestingMax = 16;
  static constexpr std::size_t kValueBytesMax = 1 << 20;

  bool take(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }
  std::string_view advance(std::size_t count) {
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  std::string_view blanks() { return advance(rest_.find_first_not_of(" \t")); }
  std::string name() {
    const auto end = std::ranges::find_if(rest_, [](unsigned char c) { return std::isalnum(c) == 0 && c != '_'; });
    return std::string(advance(static_cast<std::size_t>(end - rest_.begin())));
  }

  /// A character, a quoted string or an expansion.
  Result<std::string> part(bool is_quoted, int depth) {
    if (take("`") || take("$(")) return fail(Code::kInvalidArgument, "commands are not run; write the value itself");
    if (take("$")) return expansion(is_quoted, depth);
    if (take("\"")) return until("\"", true, depth);
    if (!is_quoted && take("'")) {
      const std::string_view literal = advance(rest_.find('\''));
      if (!take("'")) return fail(Code::kInvalidArgument, "the closing ' is missing on this line");
      return std::string(literal);
    }
    if (!is_quoted && (take("“") || take("‘") || take("\u00a0")))
      return fail(Code::kInvalidArgument, "replace the typographic quote or non-breaking space with a plain one");
    if (rest_.size() > 1 && (!is_quoted || std::string_view("$`\"\\").contains(rest_[1]))) take("\\");
    return std::string(advance(1));
  }

  Result<std::string> until(std::string_view end, bool is_quoted, int depth) {
    std::string value;
    while (!take(end)) {
      if (rest_.empty()) return fail(Code::kInvalidArgument, "the closing {} is missing on this line", end);
      if (depth > kNestingMax || value.size() > kValueBytesMax)
        return fail(Code::kInvalidArgument, "the value is too long or nested too deeply");
      KR_TRY(const std::string next, part(is_quoted, depth + 1));
      value += next;
    }
    return value;
  }

  Result<std::string> expansion(bool is_quoted, int depth) {
    const bool has_braces = take("{");
    const std::string key = name();
    if (key.empty() && !has_braces) return "$";
    auto value = lookup_(key);
    if (has_braces && !take("}")) {
      if (take(":") && value == "") value.reset();
      if (!take("-")) return fail(Code::kInvalidArgument, "expected ${{NAME}} or ${{NAME:-default}}");
      KR_TRY(const std::string fallback, until("}", is_quoted, depth));
      return value.value_or(fallback);
    }
    if (!value) return fail(Code::kInvalidArgument, "it refers to an unset variable; put a literal $ in single quotes");
    return *value;
  }

  std::string_view rest_;
  const Environment& lookup_;
};

}  // namespace

Result<Assignments> parse_env_file(const std::string& name, std::string_view text, const Environment& environment) {
  if (text.contains('\0')) return fail(Code::kInvalidArgument, "{} is UTF-16 or binary; save it as UTF-8", name);
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  Assignments out;
  const Environment lookup = [&](const std::string& key) {
    return out.contains(key) ? std::optional(out.at(key).value) : environment(key);
  };
  for (int number = 1; !text.empty(); ++number) {
    while (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(line.size());
    for (const char ending : {'\r', '\n'})
      if (text.starts_with(ending)) text.remove_prefix(1);
    const std::string origin = fmt::format("{}:{}", name, number);
    const auto parsed = AssignmentParser(line, lookup).parse();
    if (!parsed) return std::unexpected(parsed.error().within(origin));
    const auto& [key, value] = *parsed;
    if (key.empty()) continue;
    const Assignment before = std::exchange(out[key], {value, origin});
    if (!before.value.empty() && before.value != value && !line.contains("$" + key) && !line.contains("${" + key))
      out[key].replaces = before.origin;
  }
  return out;
}

}  // namespace kraken::tools::deploy
