#include "tests/unit/formats/golden_file.h"

#include <gtest/gtest.h>

#include <fstream>

#include "src/base/hex.h"

namespace kraken::golden {

GoldenFile::GoldenFile(const std::string& name) : path_("tests/support/golden/" + name) {
  std::ifstream in(path_);
  EXPECT_TRUE(in.is_open()) << "cannot open " << path_ << "; run this test from the repository root";
  for (std::string line; std::getline(in, line);) {
    const std::size_t space = line.find(' ');
    EXPECT_TRUE(lines_.emplace(line.substr(0, space), line.substr(space + 1)).second) << "duplicate: " << line;
  }
}

GoldenFile::~GoldenFile() {
  for (const auto& [name, value] : lines_) EXPECT_TRUE(checked_.contains(name)) << path_ << ": no test checks " << name;
}

void GoldenFile::expect_text(const std::string& name, const std::string& text) {
  checked_.insert(name);
  const auto line = lines_.find(name);
  ASSERT_TRUE(line != lines_.end()) << "missing from " << path_ << ": " << name << " " << text;
  EXPECT_EQ(text, line->second) << path_ << ": " << name << " changed, which breaks stored data or a rolling upgrade";
}

void GoldenFile::expect_bytes(const std::string& name, std::string_view bytes) { expect_text(name, to_hex(bytes)); }

int GoldenFile::expect_declared(const std::string& header, std::string_view prefix, std::string_view suffix) const {
  std::ifstream in(header);
  int count = 0;
  for (std::string line; std::getline(in, line);) {
    const std::size_t end = line.find(suffix, prefix.size());
    if (!line.starts_with(prefix) || end == std::string::npos) continue;
    const std::string name = line.substr(prefix.size(), end - prefix.size());
    EXPECT_TRUE(lines_.contains(name)) << header << " declares " << name << ", which has no bytes in " << path_;
    ++count;
  }
  return count;
}

}  // namespace kraken::golden
