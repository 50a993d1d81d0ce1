#pragma once
// Repositories by name, as settings have them: '*' is anything within a component of the path, '**' anything at all.
// "mirror/**" is every repository below mirror. Threads: plain values.

#include <string>
#include <string_view>

#include "src/core/names.h"
#include "src/core/pattern_set.h"

namespace kraken {

class RepositoryPattern {
 public:
  /// kInvalidArgument for what no repository could match.
  static Result<RepositoryPattern> parse(std::string_view text);
  bool matches(const Repository& repository) const { return matches(std::string_view(repository.str())); }
  /// Of text that may be no repository's name.
  bool matches(std::string_view name) const;

 private:
  explicit RepositoryPattern(std::string_view text) { set_.add(text); }
  PatternSet set_;
};

}  // namespace kraken
