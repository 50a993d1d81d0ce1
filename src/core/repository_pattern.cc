#include "src/core/repository_pattern.h"

#include <algorithm>
#include <vector>

namespace kraken {

Result<RepositoryPattern> RepositoryPattern::parse(std::string_view text) {
  std::string example(text);
  std::ranges::replace(example, '*', 'x');
  if (auto repository = Repository::parse(example); !repository)
    return fail(Code::kInvalidArgument, "invalid repository pattern \"{:.255}\": {}", text, repository.error().detail);
  return RepositoryPattern(std::string(text));
}

bool RepositoryPattern::matches(std::string_view name) const {
  std::vector<bool> reached(name.size() + 1, false);  // where in the name the pattern can be, as far as it was read
  reached[0] = true;
  for (std::size_t i = 0; i < text_.size(); ++i) {
    if (text_[i] != '*') {
      for (std::size_t at = name.size(); at > 0; --at) reached[at] = reached[at - 1] && name[at - 1] == text_[i];
      reached[0] = false;
      continue;
    }
    const bool any = text_.substr(i, 2) == "**";
    if (any) ++i;
    for (std::size_t at = 0; at < name.size(); ++at)
      if (reached[at] && (any || name[at] != '/')) reached[at + 1] = true;
  }
  return reached[name.size()];
}

}  // namespace kraken
