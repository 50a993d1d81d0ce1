#pragma once
// The tags that a rule is about. Threads: plain values.

#include <memory>
#include <string>

#include "src/core/names.h"

namespace re2 {
class RE2;
}

namespace kraken::upkeep {

/// A regular expression for the whole tag.
class TagPattern {
 public:
  static Result<TagPattern> make(const std::string& text);
  bool matches(const TagName& tag) const;

 private:
  std::shared_ptr<const re2::RE2> pattern_;
};

}  // namespace kraken::upkeep
