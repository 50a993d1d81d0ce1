#include "config/expression.h"

#include <re2/re2.h>

#include <cctype>
#include <string_view>
#include <vector>

#include "src/core/repository_pattern.h"

namespace kraken::config {
namespace {

/// Splits a valid expression into escapes, character classes and single characters.
std::vector<std::string> expression_tokens(const std::string& expression) {
  static const RE2 kToken(
      R"((?s)(\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\[pP].|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]|.))");
  std::vector<std::string> tokens;
  re2::StringPiece rest(expression);
  for (std::string token; RE2::Consume(&rest, kToken, &token);) tokens.push_back(token);
  return tokens;
}

bool is_literal_token(std::string_view token) {
  if (token.starts_with('\\')) return std::isalpha(static_cast<unsigned char>(token[1])) == 0;
  return token != "." && token != ")" && !token.starts_with('[');
}

}  // namespace

Result<> check_syntax(const std::string& expression) {
  const RE2 pattern(expression, RE2::Quiet);
  if (pattern.ok()) return {};
  return fail(Code::kInvalidArgument, "\"{}\" is not a valid regular expression: {}{}", expression, pattern.error(),
              expression.starts_with('*') ? "; write .* for any text" : "");
}

Result<> check_expression(const std::string& expression) {
  KR_CHECK(check_syntax(expression));
  std::string meant;
  bool follows_literal = false;
  for (const std::string& token : expression_tokens(expression)) {
    if (token == "*" && follows_literal) meant += '.';
    meant += token;
    follows_literal = is_literal_token(token);
  }
  if (meant == expression) return {};
  return fail(Code::kInvalidArgument,
              R"("{}" is a regular expression, in which * only repeats the character before it; write "{}" for any )"
              "text, or put that character in brackets to repeat it",
              expression, meant);
}

Result<> check_tag_expression(const std::string& expression) {
  KR_CHECK(check_expression(expression));
  static const RE2 kCountOrFlags(R"(\{\d+(?:,\d*)?\}|\(\?[\w<-]*[:>)])");
  static const RE2 kNotInTags(R"(\\?[\s,;:/@!"'{}]|\\[\\*])");
  std::string plain = expression;
  RE2::GlobalReplace(&plain, kCountOrFlags, "()");
  for (const std::string& token : expression_tokens(plain)) {
    if (!RE2::FullMatch(token, kNotInTags)) continue;
    return fail(Code::kInvalidArgument,
                R"("{}" asks for "{}", which no tag contains; write one regular expression for the tag alone, as in )"
                R"("stable|v.*")",
                expression, token.back());
  }
  return {};
}

Result<> check_search_expression(const std::string& expression) {
  KR_CHECK(check_expression(expression));
  std::vector<std::string> alternatives(1);
  int depth = 0;
  for (const std::string& token : expression_tokens(expression)) {
    if (token == "(") ++depth;
    if (token == ")") --depth;
    if (token == "|" && depth == 0) {
      alternatives.emplace_back();
    } else {
      alternatives.back() += token;
    }
  }
  for (const std::string& one : alternatives) {
    if (one.starts_with('^') || one.starts_with(".*") || one.starts_with(':')) continue;
    return fail(Code::kInvalidArgument,
                R"("{0}" would be found anywhere in repository:tag; write "^{0}" for the start of the repository, )"
                R"(":{0}" for the start of the tag, or ".*{0}" for anywhere)",
                one);
  }
  return {};
}

Result<> check_repository_pattern(const std::string& pattern) {
  KR_CHECK(RepositoryPattern::parse(pattern));
  return {};
}

}  // namespace kraken::config
