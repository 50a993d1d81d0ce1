#pragma once
// The policy's protected tags, as the catalog asks for them. Threads: constant once made.

#include <optional>

#include "src/core/pattern_index.h"
#include "src/node/catalog/policy.h"
#include "src/node/policy/snapshot.h"
#include "src/node/upkeep/name_patterns.h"

namespace kraken::upkeep {

class Protection {
 public:
  static Protection from(const policy::Snapshot& snapshot);
  /// Without a tag: what any of the repository's may be protected from.
  catalog::Protection of(const Repository& repository, const std::optional<TagName>& tag) const;

 private:
  struct Rule {
    TagPattern tags;
    catalog::Protection from;
  };
  PatternIndex<Rule> rules_;
};

}  // namespace kraken::upkeep
