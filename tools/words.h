#pragma once
// Turns the spellings of Uber Kraken's operational guide into those that the parser reads. Threads: pure functions.

#include <string>
#include <string_view>
#include <vector>

namespace kraken::tools {

/// Single-dash words (`-origin origin0 -repair`) become double-dash words. Short options and their values (`-o json`,
/// `-ojson`) stay. `shorts` has the letters that are short options.
std::vector<std::string> rewrite_words(std::vector<std::string> words, std::string_view shorts);

/// `--origin origin0 --repair`, without a subcommand, becomes `repair --origin origin0`. It takes rewritten words.
std::vector<std::string> repair_words(std::vector<std::string> words);

}  // namespace kraken::tools
