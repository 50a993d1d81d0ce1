#include "tools/deploy/systemd_env.h"

#include "src/base/text.h"

namespace kraken::tools::deploy {
namespace {

constexpr std::string_view kEscapedInQuotes = "\"\\`$";

class SystemdEnvParser {
 public:
  explicit SystemdEnvParser(std::string_view text) : rest_(text) {}

  Variables parse() {
    Variables variables;
    while (!rest_.empty()) {
      advance(rest_.find_first_not_of(" \t\r\n"));
      if (take("#") || take(";")) {
        rest_of_line();
        continue;
      }
      const std::string_view name = advance(rest_.find_first_of("=\r\n"));
      if (take("=")) variables[std::string(trim_end(name, kBlanks))] = value();
    }
    return variables;
  }

 private:
  static constexpr std::string_view kBlanks = " \t";

  std::string_view advance(std::size_t count) {
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  bool take(std::string_view prefix) { return rest_.starts_with(prefix) && !advance(prefix.size()).empty(); }
  bool take_line_end() { return take("\n") || take("\r"); }

  /// Quotes count only before the first unquoted character.
  std::string value() {
    for (std::string text;;) {
      advance(rest_.find_first_not_of(kBlanks));
      if (take("'")) {
        text += advance(rest_.find('\''));
        take("'");
      } else if (take("\"")) {
        text += double_quoted();
      } else {
        return text + rest_of_line();
      }
    }
  }

  std::string double_quoted() {
    std::string text;
    while (!rest_.empty() && !take("\"")) {
      if (take("\\\n")) continue;
      if (rest_.size() > 1 && kEscapedInQuotes.contains(rest_[1])) take("\\");
      text += advance(1);
    }
    return text;
  }

  /// Without its trailing blanks. A backslash escapes any character, or continues the line.
  std::string rest_of_line() {
    std::string text;
    std::size_t kept = 0;
    while (!rest_.empty() && !take_line_end()) {
      const bool is_escaped = take("\\");
      if (!is_escaped || !take_line_end()) text += advance(1);
      if (is_escaped || !kBlanks.contains(text.back())) kept = text.size();
    }
    return text.substr(0, kept);
  }

  std::string_view rest_;
};

}  // namespace

Variables parse_systemd_env(std::string_view text) { return SystemdEnvParser(text).parse(); }

std::string format_systemd_env(const Variables& variables) {
  std::string lines;
  for (const auto& [name, value] : variables) {
    const char quote = value.contains('\'') ? '"' : '\'';
    lines += name + '=' + quote;
    for (const char c : value) {
      if (quote == '"' && kEscapedInQuotes.contains(c)) lines += '\\';
      lines += c;
    }
    lines += {quote, '\n'};
  }
  return lines;
}

}  // namespace kraken::tools::deploy
