#pragma once
// Compares encodings with a file in tests/support/golden. Each line is a name, a space and a value.
// There is no rewrite option: released bytes never change. A missing line is printed so that it can be added.

#include <map>
#include <set>
#include <string>
#include <string_view>

namespace kraken::golden {

class GoldenFile {
 public:
  explicit GoldenFile(const std::string& name);
  /// Fails the test for each line that was not checked, which catches a removed type.
  ~GoldenFile();
  GoldenFile(const GoldenFile&) = delete;
  GoldenFile& operator=(const GoldenFile&) = delete;

  void expect_text(const std::string& name, const std::string& text);
  void expect_bytes(const std::string& name, std::string_view bytes);
  /// Requires a line for each name that `header` declares as `<prefix><name><suffix>` at the start of a line, for
  /// formats that no variant lists. Returns the number of declarations.
  int expect_declared(const std::string& header, std::string_view prefix, std::string_view suffix) const;

 private:
  std::string path_;
  std::map<std::string, std::string> lines_;
  std::set<std::string> checked_;
};

}  // namespace kraken::golden
