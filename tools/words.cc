#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <sstream>
#include <system_error>

#include "src/base/log.h"
#include "src/base/printable.h"
#include "tools/command.h"
#include "tools/image_names.h"

namespace kraken::tools {

int exit_code_of(const Error& error) {
  switch (error.code) {
    case Code::kUnavailable:
    case Code::kOverloaded:
    case Code::kDeadlineExceeded:
    case Code::kOutcomeUnknown:
    case Code::kClosed: return kExitUnavailable;
    case Code::kNotFound: return kExitNotFound;
    case Code::kCorrupt:
    case Code::kDigestMismatch: return kExitDamaged;
    default: return kExitFailed;
  }
}

int exit_code_at_start(const Error& error) { return error.code == Code::kUnsupported ? int{kExitDamaged} : exit_code_of(error); }

int report(const Error& error, std::string_view what) {
  std::istringstream lines(what.empty() ? error.detail : fmt::format("{}: {}", what, error.detail));
  log::flush();  // the reason comes last
  for (std::string line; std::getline(lines, line);) fmt::print(stderr, "kraken: {}\n", with_pod_names(printable(line)));
  if (error.code == Code::kDenied && error.detail.contains("cannot verify the certificate"))
    fmt::print(stderr, "kraken: if it has a private CA, pass that file with --ca\n");
  return exit_code_of(error);
}

void flush_output() {
  if (std::fflush(stdout) != 0) throw std::system_error(errno, std::generic_category(), "standard output cannot be written");
}

std::vector<std::string> rewrite_words(std::vector<std::string> words, std::string_view shorts) {
  for (std::string& word : words) {
    if (word == "--") break;
    if (word.size() < 3 || word[0] != '-' || word[1] == '-') continue;
    const std::string_view name = std::string_view(word).substr(1, word.find('=') - 1);
    const bool letters = std::all_of(name.begin(), name.end(), [](char c) { return (c >= 'a' && c <= 'z') || c == '-'; });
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

std::string format_table(std::vector<std::vector<std::string>> rows) {
  for (auto& row : rows)
    for (std::string& cell : row) cell = with_pod_names(std::move(cell));
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], printable(row[i]).size());
  }
  std::string out;
  for (const auto& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) line += fmt::format("{:<{}}  ", printable(row[i]), widths[i]);
    line.erase(line.find_last_not_of(' ') + 1);
    out += line + "\n";
  }
  return out;
}

}  // namespace kraken::tools
