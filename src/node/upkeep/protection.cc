#include "src/node/upkeep/protection.h"

#include "src/node/catalog/policy.h"

namespace kraken::tasks {

Result<Protection> Protection::make(const std::vector<config::ProtectRule>& rules) {
  Protection made;
  for (const config::ProtectRule& rule : rules) {
    KR_TRY(auto repositories, RepositoryPatterns::make(rule.repositories));
    KR_TRY(auto tags, TagPattern::make(rule.tags));
    made.rules_.push_back({std::move(repositories), std::move(tags), {rule.from_overwrite, rule.from_delete}});
  }
  return made;
}

catalog::Protection Protection::of(const Repository& repository, const std::optional<TagName>& tag) const {
  catalog::Protection from;
  for (const Rule& rule : rules_) {
    if (!rule.repositories.matches(repository) || (tag && !rule.tags.matches(*tag))) continue;
    from.from_overwrite = from.from_overwrite || rule.from.from_overwrite;
    from.from_delete = from.from_delete || rule.from.from_delete;
  }
  return from;
}

}  // namespace kraken::tasks
