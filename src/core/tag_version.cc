#include "src/core/tag_version.h"

#include <algorithm>

#include "src/base/number.h"
#include "src/base/text.h"

namespace kraken {
namespace {

constexpr std::size_t kClusterDigits = 32;

std::string text_of(const PushStamp& stamp) { return fmt::format("{}.{}", stamp.time_ms, stamp.cluster); }

Result<PushStamp> parse_stamp(std::string_view text) {
  const std::size_t dot = text.find('.');
  const auto time_ms = parse_number<decltype(PushStamp::time_ms)>(text.substr(0, dot));
  if (!time_ms || dot == std::string_view::npos || !is_cluster_id(text.substr(dot + 1)))
    return fail(Code::kInvalidArgument, "invalid tag version \"{:.64}\": expected <milliseconds>.<cluster id>", text);
  PushStamp stamp;
  stamp.time_ms = *time_ms;
  stamp.cluster = text.substr(dot + 1);
  return stamp;
}

/// Adds it, or makes the one of its cluster the later of the two.
void add(std::vector<PushStamp>& seen, const PushStamp& stamp) {
  const auto at = std::ranges::lower_bound(seen, stamp.cluster, {}, &PushStamp::cluster);
  if (at == seen.end() || at->cluster != stamp.cluster) {
    seen.insert(at, stamp);
  } else {
    at->time_ms = std::max(at->time_ms, stamp.time_ms);
  }
}

}  // namespace

bool is_cluster_id(std::string_view text) {
  return text.size() == kClusterDigits &&
         std::ranges::all_of(text, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

bool TagVersion::has_seen(const PushStamp& other) const {
  const auto is_it = [&](const PushStamp& one) { return one.cluster == other.cluster && one.time_ms >= other.time_ms; };
  return is_it(push) || std::ranges::any_of(seen, is_it);
}

TagVersion TagVersion::followed_by(PushStamp next) const {
  TagVersion after{.push = std::move(next), .seen = seen};
  add(after.seen, push);
  std::erase_if(after.seen, [&](const PushStamp& one) { return one.cluster == after.push.cluster; });
  if (after.seen.size() > kSeenMax) after.seen.erase(std::ranges::min_element(after.seen, {}, &PushStamp::time_ms));
  return after;
}

std::string TagVersion::str() const {
  std::string text = text_of(push);
  for (const PushStamp& stamp : seen) text += ", " + text_of(stamp);
  return text;
}

Result<TagVersion> TagVersion::parse(std::string_view text) {
  TagVersion version;
  KR_TRY(version.push, parse_stamp(text.substr(0, text.find(','))));
  for (const std::string_view part : split(text, ',') | std::views::drop(1)) {
    KR_TRY(const PushStamp stamp, parse_stamp(trim_start(part, " ")));
    if (stamp.cluster != version.push.cluster) add(version.seen, stamp);
    if (version.seen.size() > kSeenMax)
      return fail(Code::kInvalidArgument, "the tag version lists more than {} clusters", kSeenMax);
  }
  return version;
}

}  // namespace kraken
