#include "src/api/messages/retention.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(upkeep::StoredRetention, upkeep::StoredRetentions)

upkeep::StoredRetention upkeep::StoredRetention::of(const config::RetentionRule& rule, std::string by, WallTime at) {
  const auto whole_seconds = [](Duration period) {
    return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::seconds>(period).count());
  };
  StoredRetention out{rule.repositories.front(), std::move(by), at};
  out.untagged_s = whole_seconds(rule.untagged.value_or(Duration()));
  for (const auto& [match, keep] : rule.tags)
    out.more.push_back({match, keep.newest, whole_seconds(keep.pushed_within), whole_seconds(keep.pulled_within)});
  if (out.more.empty()) return out;
  const RetainedTags& first = out.more.front();
  std::tie(out.tags, out.newest, out.pushed_within_s, out.pulled_within_s) =
      std::tie(first.tags, first.newest, first.pushed_within_s, first.pulled_within_s);
  out.more.erase(out.more.begin());
  return out;
}

std::vector<upkeep::RetainedTags> upkeep::StoredRetention::all_tags() const {
  std::vector<RetainedTags> all = more;
  if (!tags.empty()) all.insert(all.begin(), {tags, newest, pushed_within_s, pulled_within_s});
  return all;
}

config::RetentionRule upkeep::StoredRetention::rule() const {
  using std::chrono::seconds;
  config::RetentionRule out{.repositories = {repositories}, .tags = {}, .untagged = std::nullopt};
  for (const RetainedTags& one : all_tags())
    out.tags.push_back(
        {one.tags,
         {static_cast<std::uint32_t>(one.newest), seconds(one.pushed_within_s), seconds(one.pulled_within_s)}});
  if (untagged_s > 0) out.untagged = seconds(untagged_s);
  return out;
}

}  // namespace kraken
