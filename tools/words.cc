#include "tools/words.h"

#include <algorithm>

namespace kraken::tools {

std::vector<std::string> rewrite_words(std::vector<std::string> words, std::string_view shorts) {
  for (std::string& word : words) {
    if (word == "--") break;
    if (word.size() < 3 || word[0] != '-' || word[1] == '-') continue;
    const std::string_view name = std::string_view(word).substr(1, word.find('=') - 1);
    const bool letters =
        std::all_of(name.begin(), name.end(), [](char c) { return (c >= 'a' && c <= 'z') || c == '-'; });
    if (!letters) continue;  // a number, a path
    const bool is_short = shorts.find(name[0]) != std::string_view::npos;
    // -ojson is -o json; but no value of a short option is the name of an option.
    if (is_short && (name == "ojson" || name == "otable")) continue;
    word.insert(0, "-");
  }
  return words;
}

std::vector<std::string> repair_words(std::vector<std::string> words) {
  if (words.empty() || !words.front().starts_with("--") || words.front() == "--") return words;
  const auto flag = std::ranges::find(words, "--repair");
  if (flag == words.end()) return words;
  words.erase(flag);
  words.insert(words.begin(), "repair");
  return words;
}

}  // namespace kraken::tools
