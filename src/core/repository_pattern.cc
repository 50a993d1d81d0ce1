#include "src/core/repository_pattern.h"

#include <algorithm>

namespace kraken {

Result<RepositoryPattern> RepositoryPattern::parse(std::string_view text) {
  std::string example(text);
  std::ranges::replace(example, '*', 'x');
  if (auto repository = Repository::parse(example); !repository)
    return fail(Code::kInvalidArgument, "invalid repository pattern \"{:.255}\": {}", text, repository.error().detail);
  return RepositoryPattern(text);
}

bool RepositoryPattern::matches(std::string_view name) const { return !set_.matches(name).empty(); }

}  // namespace kraken
