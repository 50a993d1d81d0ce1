#include "src/node/upkeep/retention_rules.h"

#include <algorithm>

#include "src/node/upkeep/pull_notes.h"

namespace kraken::tasks {

using metadata::state::NamedTag;

namespace {

/// Whether the tag is too young to go, or in use.
bool keeps(const config::Keep& keep, const NamedTag& tag, const KnownPulls& pulls, Now now) {
  const Duration pushed = *now.age(tag.row.time, tag.row.provenance);
  if (pushed < keep.pushed_within) return true;
  if (keep.pulled_within == Duration::zero()) return false;
  const auto last = pulls.last.find(tag.tag);
  const Duration pulled = last == pulls.last.end() ? pulls.noted_for : now.shard - last->second;
  const Duration unused = std::min(now.shard - tag.row.time, pulled);  // it could not be pulled here before it arrived
  return unused < keep.pulled_within + kPullsWrittenWithin;
}

}  // namespace

std::optional<Duration> Now::age(Duration written, const metadata::state::Provenance& provenance) const {
  if (provenance.origin == metadata::state::Origin::kPushed) return shard - written;
  if (provenance.time_ms == 0) return std::nullopt;
  return std::chrono::milliseconds(unix_ms - std::min(unix_ms, provenance.time_ms));
}

Result<RetentionRules> RetentionRules::make(const std::vector<config::RetentionRule>& rules) {
  RetentionRules made;
  for (const config::RetentionRule& from : rules) {
    Rule rule{.repositories = {}, .tags = {}, .untagged = from.untagged};
    KR_TRY(rule.repositories, RepositoryPatterns::make(from.repositories));
    for (const config::TagRule& tags : from.tags) {
      KR_TRY(auto match, TagPattern::make(tags.match));
      rule.tags.push_back({std::move(match), tags.keep});
    }
    made.rules_.push_back(std::move(rule));
  }
  return made;
}

std::vector<const RetentionRules::Tags*> RetentionRules::of(const Repository& repository) const {
  std::vector<const Tags*> found;
  for (const Rule& rule : rules_) {
    if (!rule.repositories.matches(repository)) continue;
    for (const Tags& tags : rule.tags) found.push_back(&tags);
  }
  return found;
}

bool RetentionRules::looks_at_tags(const Repository& repository) const { return !of(repository).empty(); }

bool RetentionRules::looks_at_pulls() const {
  return std::ranges::any_of(rules_, [](const Rule& rule) {
    return std::ranges::any_of(rule.tags, [](const Tags& tags) { return tags.keep.pulled_within != Duration::zero(); });
  });
}

std::vector<NamedTag> RetentionRules::tags_to_go(const Repository& repository, const std::vector<NamedTag>& tags,
                                                 const KnownPulls& pulls, Now now,
                                                 const std::function<bool(const TagName&)>& spares) const {
  const std::vector<const Tags*> rules = of(repository);
  std::vector<std::vector<const NamedTag*>> matched(rules.size());
  for (const NamedTag& tag : tags) {
    const auto rule = std::ranges::find_if(rules, [&](const Tags* one) { return one->match.matches(tag.tag); });
    if (rule == rules.end() || spares(tag.tag) || !now.age(tag.row.time, tag.row.provenance)) continue;
    matched[static_cast<std::size_t>(rule - rules.begin())].push_back(&tag);
  }

  std::vector<NamedTag> going;
  for (std::size_t i = 0; i < rules.size(); ++i) {
    const config::Keep& keep = rules[i]->keep;
    // Two of one entry have the same revision; then the name decides, so that every run says the same.
    std::ranges::sort(matched[i], std::ranges::greater(), [](const NamedTag* tag) {
      return std::tuple(tag->row.provenance.time_ms, tag->row.time, tag->row.revision, tag->tag);
    });
    for (std::size_t at = keep.newest; at < matched[i].size(); ++at)
      if (!keeps(keep, *matched[i][at], pulls, now)) going.push_back(*matched[i][at]);
  }
  std::ranges::sort(going, {}, &NamedTag::tag);
  return going;
}

std::optional<Duration> RetentionRules::untagged(const Repository& repository) const {
  for (const Rule& rule : rules_)
    if (rule.untagged && rule.repositories.matches(repository)) return rule.untagged;
  return std::nullopt;
}

}  // namespace kraken::tasks
