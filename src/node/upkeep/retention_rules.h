#pragma once
// `retention` of the configuration, and what it says of a repository's tags. Threads: pure functions, after make().

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "config/retention.h"
#include "src/node/metadata/state/queries.h"
#include "src/node/upkeep/name_patterns.h"

namespace kraken::tasks {

/// What is known of the pulls of a repository's tags (pull_notes.h).
struct KnownPulls {
  std::map<TagName, Duration> last;  // by the time of the repository's shard
  Duration noted_for{};              // of what was pulled before, nothing is known
};

/// The present on both clocks by which rows are dated.
struct Now {
  Duration shard{};
  std::uint64_t unix_ms = 0;

  /// The time since the original push; none if that is unknown. Local pushes use the shard's time, which never jumps.
  std::optional<Duration> age(Duration written, const metadata::state::Provenance& provenance) const;
};

class RetentionRules {
 public:
  static Result<RetentionRules> make(const std::vector<config::RetentionRule>& rules);
  bool empty() const { return rules_.empty(); }
  /// Adds rules that apply where these do not.
  void append(const RetentionRules& later) { rules_.insert(rules_.end(), later.rules_.begin(), later.rules_.end()); }

  /// Whether any tag there may go.
  bool looks_at_tags(const Repository& repository) const;
  /// Whether any rule asks when a tag was pulled.
  bool looks_at_pulls() const;
  /// Of the repository's tags those that go at `now`. For each the first rule that matches it decides, by the tag's
  /// last push and pull; what none matches stays. `spares`: of a tag that no rule shall count.
  std::vector<metadata::state::NamedTag> tags_to_go(const Repository& repository,
                                                    const std::vector<metadata::state::NamedTag>& tags,
                                                    const KnownPulls& pulls, Now now,
                                                    const std::function<bool(const TagName&)>& spares) const;
  /// How long after its push a manifest goes that nothing names; none: never.
  std::optional<Duration> untagged(const Repository& repository) const;

 private:
  struct Tags {
    TagPattern match;
    config::Keep keep;
  };
  struct Rule {
    RepositoryPatterns repositories;
    std::vector<Tags> tags;
    std::optional<Duration> untagged;
  };
  std::vector<const Tags*> of(const Repository& repository) const;

  std::vector<Rule> rules_;
};

}  // namespace kraken::tasks
