#include "src/node/upkeep/retention_rules.h"

#include <algorithm>

#include "src/node/upkeep/pull_notes.h"

namespace kraken::upkeep {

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

RetentionRules RetentionRules::from(const policy::Snapshot& snapshot) {
  std::vector<policy::EntryPtr> entries = snapshot.all<policy::Retention>();
  const auto stored = std::ranges::find_if(entries, [](const auto& entry) { return !entry->source.is_file; });
  std::ranges::sort(stored, entries.end(), {}, [](const policy::EntryPtr& entry) {
    const std::string& pattern = entry->as<policy::Retention>().rule.repositories.front();
    const std::ptrdiff_t stars = std::ranges::count(pattern, '*');
    return std::tuple(stars - std::ssize(pattern), stars, std::string_view(pattern));
  });
  PatternIndex<Rule> rules;
  for (const policy::EntryPtr& entry : entries) {
    const auto& [from, by, at] = entry->as<policy::Retention>();
    Rule rule{.tags = {}, .untagged = from.untagged, .review_ends = at + policy::kReviewTime};
    for (const config::TagRule& tags : from.tags)
      rule.tags.push_back({TagPattern::make(tags.match).value(), tags.keep});
    rules.add(from.repositories, std::move(rule));
  }
  PatternIndex<WallTime> ends;
  for (const auto& [name, row] : snapshot.reviews())
    ends.add({metadata::kReviews.rest_of(name)}, policy::end_of_review(row));

  RetentionRules made;
  made.rules_ = std::make_shared<const PatternIndex<Rule>>(std::move(rules));
  made.review_ends_ = std::make_shared<const PatternIndex<WallTime>>(std::move(ends));
  for (const policy::Table* table : {&snapshot.table<policy::Retention>(), &snapshot.table<config::ProtectRule>()})
    for (const policy::EntryPtr& entry : table->stored)
      if (!entry->is_readable())
        made.why_incomplete_ = "a retention or protection rule cannot be read; see `kraken status`";
  return made;
}

RetentionRules RetentionRules::reviewed_at(WallTime now) const {
  RetentionRules copy = *this;
  copy.now_ = now;
  return copy;
}

std::vector<const RetentionRules::Rule*> RetentionRules::rules_of(const Repository& repository) const {
  const auto is_open = [this](const WallTime* end) { return now_ < *end; };
  if (std::ranges::any_of(review_ends_->matching(repository.str()), is_open)) return {};
  return rules_->matching(repository.str());
}

std::vector<RetentionRules::Match> RetentionRules::of(const Repository& repository) const {
  std::vector<Match> found;
  for (const Rule* rule : rules_of(repository))
    for (const Tags& tags : rule->tags) found.push_back({&tags.match, now_ < rule->review_ends ? nullptr : &tags.keep});
  return found;
}

bool RetentionRules::looks_at_tags(const Repository& repository) const { return !of(repository).empty(); }

bool RetentionRules::looks_at_pulls() const {
  return std::ranges::any_of(rules_->all(), [](const Rule& rule) {
    return std::ranges::any_of(rule.tags, [](const Tags& tags) { return tags.keep.pulled_within != Duration::zero(); });
  });
}

std::vector<NamedTag> RetentionRules::tags_to_go(const Repository& repository, const std::vector<NamedTag>& tags,
                                                 const KnownPulls& pulls, Now now,
                                                 const std::function<bool(const TagName&)>& spares) const {
  const std::vector<Match> rules = of(repository);
  std::vector<std::vector<const NamedTag*>> matched(rules.size());
  for (const NamedTag& tag : tags) {
    const auto rule = std::ranges::find_if(rules, [&](const Match& one) { return one.match->matches(tag.tag); });
    if (rule == rules.end() || spares(tag.tag) || !now.age(tag.row.time, tag.row.provenance)) continue;
    matched[static_cast<std::size_t>(rule - rules.begin())].push_back(&tag);
  }

  std::vector<NamedTag> going;
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (rules[i].keep == nullptr) continue;
    const config::Keep& keep = *rules[i].keep;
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
  for (const Rule* rule : rules_of(repository))
    if (rule->untagged) return now_ < rule->review_ends ? Duration::max() : *rule->untagged;
  return std::nullopt;
}

}  // namespace kraken::upkeep
