#include "storage/backend/registry/challenge.h"

#include <algorithm>
#include <cctype>

namespace kraken::backend {
namespace {

class Reader {
 public:
  explicit Reader(std::string_view text) : left_(text) {}

  /// Letters, digits and what else a word may have (RFC 9110 §5.6.2).
  std::string word() {
    const auto end = std::ranges::find_if_not(left_, [](unsigned char c) {
      return std::isalnum(c) != 0 ||
             std::string_view("!#$%&'*+-.^_`|~").find(static_cast<char>(c)) != std::string_view::npos;
    });
    return take(static_cast<std::size_t>(end - left_.begin()));
  }
  /// In quotes, or a word with what tokens may have besides.
  std::optional<std::string> value() {
    if (!skip('"')) return take(std::min(left_.find_first_of(", \t"), left_.size()));
    std::string out;
    while (!left_.empty() && left_.front() != '"') {
      if (left_.front() == '\\') left_.remove_prefix(1);
      if (left_.empty()) return std::nullopt;
      out += left_.front();
      left_.remove_prefix(1);
    }
    if (!skip('"')) return std::nullopt;
    return out;
  }
  void space() { left_.remove_prefix(std::min(left_.find_first_not_of(" \t"), left_.size())); }
  void commas() { left_.remove_prefix(std::min(left_.find_first_not_of(" \t,"), left_.size())); }
  bool skip(char c) {
    if (!left_.starts_with(c)) return false;
    left_.remove_prefix(1);
    return true;
  }
  bool empty() const { return left_.empty(); }

 private:
  std::string take(std::size_t count) {
    std::string out(left_.substr(0, count));
    left_.remove_prefix(count);
    return out;
  }
  std::string_view left_;
};

std::string lower(std::string text) {
  std::ranges::transform(text, text.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return text;
}

}  // namespace

std::string Challenge::value(const std::string& name) const {
  const auto found = values.find(name);
  return found == values.end() ? "" : found->second;
}

// "scheme name=value, name=value, scheme ..": a word without '=' behind it begins the next challenge.
std::vector<Challenge> parse_challenges(std::string_view header) {
  std::vector<Challenge> out;
  Reader reader(header);
  for (reader.commas(); !reader.empty(); reader.commas()) {
    std::string word = reader.word();
    if (word.empty()) break;
    reader.space();
    if (!reader.skip('=')) {
      out.push_back({.scheme = lower(std::move(word)), .values = {}});
      continue;
    }
    reader.space();
    auto value = reader.value();
    if (!value || out.empty()) break;
    out.back().values.try_emplace(lower(std::move(word)), *std::move(value));
  }
  return out;
}

}  // namespace kraken::backend
