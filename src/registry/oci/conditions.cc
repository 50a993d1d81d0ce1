#include <algorithm>

#include "src/base/text.h"
#include "src/registry/oci/handlers.h"

namespace kraken::registry {

namespace {

/// The entity tags of a header, as their text alone: without quotes, and without W/, since a digest is the content's
/// whatever a proxy in between did to its form.
std::vector<std::string> entity_tags(std::string_view header) {
  std::vector<std::string> tags;
  for (std::string_view item : split(header, ',')) {
    item = trim(item);
    if (item.starts_with("W/")) item.remove_prefix(2);
    if (item.size() >= 2 && item.front() == '"' && item.back() == '"') item = item.substr(1, item.size() - 2);
    if (!item.empty()) tags.emplace_back(item);
  }
  return tags;
}

bool names(const std::vector<std::string>& tags, const std::optional<TagValue>& value) {
  if (!value) return false;
  return std::ranges::any_of(tags, [&](const std::string& tag) {
    return tag == "*" || tag == value->digest.str() || (value->revision != 0 && tag == std::to_string(value->revision));
  });
}

bool is_revision(std::string_view text) {
  return !text.starts_with('0') && std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; });
}

}  // namespace

bool Precondition::holds(const std::optional<TagValue>& stands) const {
  return (if_match.empty() || names(if_match, stands)) && !names(if_none_match, stands);
}

Result<Precondition> parse_precondition(const http::Headers& headers) {
  Precondition precondition;
  for (const auto& [name, tags] :
       {std::pair{"If-Match", &precondition.if_match}, std::pair{"If-None-Match", &precondition.if_none_match}}) {
    const auto header = headers.get(name);
    if (!header) continue;
    *tags = entity_tags(*header);
    const bool readable = !tags->empty() && std::ranges::all_of(*tags, [](const std::string& tag) {
      return tag == "*" || is_revision(tag) || Digest::parse(tag).has_value();
    });
    // What can never match would be refused or let pass for ever, and nobody would be told why.
    if (!readable)
      return fail(Code::kInvalidArgument,
                  "invalid {} '{}': expected *, \"<Kraken-Tag-Revision>\", \"sha256:<digest the tag points to>\" or a "
                  "comma-separated list",
                  name, shown(*header));
  }
  return precondition;
}

int status_of_read(const http::Headers& headers, const TagValue& value) {
  const auto match = entity_tags(headers.get("If-Match").value_or(""));
  if (!match.empty() && !names(match, value)) return 412;
  return names(entity_tags(headers.get("If-None-Match").value_or("")), value) ? 304 : 200;
}

}  // namespace kraken::registry
