#pragma once
// The policy's retention rules, and what they say of a repository's tags. Threads: constant once made.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "src/core/pattern_index.h"
#include "src/node/metadata/state/queries.h"
#include "src/node/policy/snapshot.h"
#include "src/node/upkeep/name_patterns.h"

namespace kraken::upkeep {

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
  /// The file's rules come first, in their order. Stored ones follow, the most specific pattern first.
  static RetentionRules from(const policy::Snapshot& snapshot);
  /// For the schedule: a rule that changed within policy::kReviewTime keeps all that it matches, so that no wider rule
  /// takes its place. Where a rule or a protection ended within that time, no rule applies.
  RetentionRules reviewed_at(WallTime now) const;
  bool empty() const { return rules_->all().empty(); }
  /// Why these rules may lack one that keeps something. Empty if they do not.
  const std::string& why_incomplete() const { return why_incomplete_; }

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
    std::vector<Tags> tags;
    std::optional<Duration> untagged;
    WallTime review_ends;
  };
  /// `keep` is null while its rule is under review.
  struct Match {
    const TagPattern* match;
    const config::Keep* keep;
  };
  std::vector<const Rule*> rules_of(const Repository& repository) const;
  std::vector<Match> of(const Repository& repository) const;

  std::shared_ptr<const PatternIndex<Rule>> rules_;
  std::shared_ptr<const PatternIndex<WallTime>> review_ends_;
  WallTime now_ = WallTime::max();
  std::string why_incomplete_;
};

}  // namespace kraken::upkeep
