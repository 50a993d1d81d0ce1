#include "src/node/upkeep/protection.h"

namespace kraken::upkeep {

Protection Protection::from(const policy::Snapshot& snapshot) {
  Protection made;
  for (const policy::EntryPtr& entry : snapshot.all<config::ProtectRule>()) {
    const auto& rule = entry->as<config::ProtectRule>();
    made.rules_.add(rule.repositories, {TagPattern::make(rule.tags).value(), {rule.from_overwrite, rule.from_delete}});
  }
  return made;
}

catalog::Protection Protection::of(const Repository& repository, const std::optional<TagName>& tag) const {
  catalog::Protection from;
  for (const Rule* rule : rules_.matching(repository.str())) {
    if (tag && !rule->tags.matches(*tag)) continue;
    from.from_overwrite = from.from_overwrite || rule->from.from_overwrite;
    from.from_delete = from.from_delete || rule->from.from_delete;
  }
  return from;
}

}  // namespace kraken::upkeep
