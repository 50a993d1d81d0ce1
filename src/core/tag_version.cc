#include "src/core/tag_version.h"

#include <algorithm>
#include <charconv>

namespace kraken {
namespace {

constexpr std::size_t kClusterDigits = 32;

std::string text_of(const PushStamp& stamp) { return fmt::format("{}.{}", stamp.time_ms, stamp.cluster); }

Result<PushStamp> parse_stamp(std::string_view text) {
  PushStamp stamp;
  const auto [end, ec] = std::from_chars(text.data(), text.data() + text.size(), stamp.time_ms);
  const std::string_view rest = text.substr(static_cast<std::size_t>(end - text.data()));
  if (ec != std::errc() || !rest.starts_with('.') || !is_cluster_id(rest.substr(1)))
    return fail(Code::kInvalidArgument, "invalid tag version \"{:.64}\": expected <milliseconds>.<cluster id>", text);
  stamp.cluster = rest.substr(1);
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
  const std::size_t first_end = text.find(',');
  KR_TRY(version.push, parse_stamp(text.substr(0, first_end)));
  while (first_end != std::string_view::npos && text.contains(',')) {
    text.remove_prefix(text.find(',') + 1);
    while (text.starts_with(' ')) text.remove_prefix(1);
    KR_TRY(const PushStamp stamp, parse_stamp(text.substr(0, text.find(','))));
    if (stamp.cluster != version.push.cluster) add(version.seen, stamp);
    if (version.seen.size() > kSeenMax)
      return fail(Code::kInvalidArgument, "the tag version lists more than {} clusters", kSeenMax);
  }
  return version;
}

}  // namespace kraken
