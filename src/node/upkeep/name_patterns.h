#pragma once
// The names that a rule of the configuration is about. Threads: plain values.

#include <memory>
#include <string>
#include <vector>

#include "src/core/names.h"
#include "src/core/repository_pattern.h"

namespace re2 {
class RE2;
}

namespace kraken::tasks {

class RepositoryPatterns {
 public:
  /// kInvalidArgument: one could match no repository.
  static Result<RepositoryPatterns> make(const std::vector<std::string>& texts);
  bool matches(const Repository& repository) const;

 private:
  std::vector<RepositoryPattern> patterns_;
};

/// A regular expression for the whole tag.
class TagPattern {
 public:
  static Result<TagPattern> make(const std::string& text);
  bool matches(const TagName& tag) const;

 private:
  std::shared_ptr<const re2::RE2> pattern_;
};

}  // namespace kraken::tasks
