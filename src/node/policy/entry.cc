#include "src/node/policy/entry.h"

#include "src/base/text.h"

namespace kraken::policy {
namespace {

/// No text that a command stores begins with it.
constexpr std::string_view kDocumentWord = "document ";
constexpr std::string_view kOfTeam = "team", kReplacesFile = "replaces-file";

}  // namespace

std::string Source::str() const {
  if (is_file) return "node.yaml";
  return document.empty() ? "command" : std::string(kDocumentWord) + document;
}

RowText RowText::parse(std::string_view row) {
  const std::size_t end = row.find('\n');
  if (!row.starts_with(kDocumentWord) || end == std::string_view::npos) return {.text = std::string(row)};
  RowText out{.text = std::string(row.substr(end + 1))};
  for (const std::string_view word : split(row.substr(0, end).substr(kDocumentWord.size()), ' ')) {
    if (out.source.document.empty()) {
      out.source.document = word;
    } else if (word == kOfTeam) {
      out.source.is_of_team = true;
    } else if (word == kReplacesFile) {
      out.source.replaces_file = true;
    }
  }
  return out;
}

std::string RowText::str() const {
  if (source.document.empty()) return text;
  std::string line = source.str();
  if (source.is_of_team) line.append(" ").append(kOfTeam);
  if (source.replaces_file) line.append(" ").append(kReplacesFile);
  return line + "\n" + text;
}

}  // namespace kraken::policy
