#pragma once
// `protect` of the configuration, as the catalog asks it. Threads: any, after make().

#include <optional>
#include <vector>

#include "config/retention.h"
#include "src/node/catalog/policy.h"
#include "src/node/metadata/client.h"
#include "src/node/upkeep/name_patterns.h"

namespace kraken::tasks {

class Protection {
 public:
  static Result<Protection> make(const std::vector<config::ProtectRule>& rules);
  bool empty() const { return rules_.empty(); }
  /// Without a tag: what any of the repository's may be protected from.
  catalog::Protection of(const Repository& repository, const std::optional<TagName>& tag) const;

 private:
  struct Rule {
    RepositoryPatterns repositories;
    TagPattern tags;
    catalog::Protection from;
  };
  std::vector<Rule> rules_;
};

}  // namespace kraken::tasks
