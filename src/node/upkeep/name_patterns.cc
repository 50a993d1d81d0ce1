#include "src/node/upkeep/name_patterns.h"

#include <re2/re2.h>

#include <algorithm>

namespace kraken::tasks {

Result<RepositoryPatterns> RepositoryPatterns::make(const std::vector<std::string>& texts) {
  RepositoryPatterns made;
  for (const std::string& text : texts) {
    KR_TRY(auto pattern, RepositoryPattern::parse(text));
    made.patterns_.push_back(std::move(pattern));
  }
  return made;
}

bool RepositoryPatterns::matches(const Repository& repository) const {
  return std::ranges::any_of(patterns_, [&](const RepositoryPattern& pattern) { return pattern.matches(repository); });
}

Result<TagPattern> TagPattern::make(const std::string& text) {
  TagPattern made;
  made.pattern_ = std::make_shared<const re2::RE2>(text, re2::RE2::Quiet);
  if (!made.pattern_->ok())
    return fail(Code::kInvalidArgument, "invalid regular expression \"{}\": {}", text, made.pattern_->error());
  return made;
}

bool TagPattern::matches(const TagName& tag) const { return re2::RE2::FullMatch(tag.str(), *pattern_); }

}  // namespace kraken::tasks
