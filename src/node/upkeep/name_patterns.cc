#include "src/node/upkeep/name_patterns.h"

#include <re2/re2.h>

namespace kraken::upkeep {

Result<TagPattern> TagPattern::make(const std::string& text) {
  TagPattern made;
  made.pattern_ = std::make_shared<const re2::RE2>(text, re2::RE2::Quiet);
  if (!made.pattern_->ok())
    return fail(Code::kInvalidArgument, "invalid regular expression \"{}\": {}", text, made.pattern_->error());
  return made;
}

bool TagPattern::matches(const TagName& tag) const { return re2::RE2::FullMatch(tag.str(), *pattern_); }

}  // namespace kraken::upkeep
