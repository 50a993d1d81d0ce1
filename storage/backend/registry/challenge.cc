#include "storage/backend/registry/challenge.h"

#include <algorithm>

#include "src/base/text.h"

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
  void space() { left_ = trim_start(left_, kSpaceOrTab); }
  void commas() { left_ = trim_start(left_, " \t,"); }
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
      out.push_back({.scheme = lower_case(word), .values = {}});
      continue;
    }
    reader.space();
    auto value = reader.value();
    if (!value || out.empty()) break;
    out.back().values.try_emplace(lower_case(word), *std::move(value));
  }
  return out;
}

}  // namespace kraken::backend
