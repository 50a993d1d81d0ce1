#include "src/node/preheat/selection.h"

#include <fmt/ranges.h>
#include <fnmatch.h>

#include <algorithm>

#include "src/api/messages/fleet.h"
#include "src/base/json_fields.h"
#include "src/base/number.h"
#include "src/core/digest.h"
#include "src/node/tracker/agents.h"

namespace kraken::preheat {
namespace {

constexpr std::size_t kPatternsMax = 100;
constexpr std::size_t kOpenPatternsBytesMax = 2048;  // the job must fit in a setting
constexpr std::size_t kMissingBytesMax = 600;
constexpr std::size_t kTargetsMax = 50'000;

bool is_pattern(const std::string& selector) {
  return selector == "all" || selector.ends_with('%') || selector.find_first_of("*?[") != std::string::npos;
}

bool matches(const std::string& pattern, const std::string& name) {
  return pattern == "all" || pattern == "100%" || ::fnmatch(pattern.c_str(), name.c_str(), 0) == 0;
}

/// Ranks by hash, so that a larger share includes a smaller one.
Result<std::vector<std::string>> share_of(const AddressesByName& agents, std::string_view selector) {
  const std::size_t percent = parse_number<std::size_t>(selector.substr(0, selector.size() - 1)).value_or(0);
  if (percent < 1 || percent > 100)
    return fail(Code::kInvalidArgument, "invalid share of agents {}: expected 1% to 100%", selector);
  std::map<Digest, std::string> ranked;
  for (const auto& [name, addresses] : agents) ranked.emplace(Digest::of(name), name);
  std::vector<std::string> names;
  for (const auto& [rank, name] : ranked)
    if (names.size() * 100 < agents.size() * percent) names.push_back(name);
  return names;
}

Result<std::vector<std::string>> names_for(const AddressesByName& agents, const std::string& selector) {
  if (selector.empty() || selector.size() > tracker::Agents::kNameBytes ||
      std::ranges::any_of(selector, [](char c) { return c < ' ' || c > '~'; }))
    return fail(Code::kInvalidArgument, "an agent's name must be 1 to {} ASCII characters",
                tracker::Agents::kNameBytes);
  if (!is_pattern(selector)) return std::vector{selector};
  if (selector.ends_with('%')) return share_of(agents, selector);
  std::vector<std::string> names;
  for (const auto& [name, addresses] : agents)
    if (matches(selector, name)) names.push_back(name);
  return names;
}

}  // namespace

Result<Targets> targets_of(const Roster& roster, const std::string& selector) {
  KR_TRY(const auto names, names_for(roster.agents, selector));
  Targets targets;
  for (const std::string& name : names) {
    const auto known = roster.agents.find(name);
    if (known == roster.agents.end() || known->second.size() == 1) {
      targets.insert(name);
    } else {
      for (const std::string& address : known->second) targets.insert(name + "@" + address);
    }
  }
  return targets;
}

std::vector<std::string> missing_among(const Roster& roster, const std::vector<std::string>& selectors) {
  std::vector<std::string> patterns, titles;
  std::ranges::copy_if(selectors, std::back_inserter(patterns), is_pattern);
  for (const auto& [name, addresses] : roster.missing) {
    if (std::ranges::none_of(patterns, [&](const std::string& pattern) { return matches(pattern, name); })) continue;
    const auto running = roster.agents.find(name);
    for (const std::string& address : addresses)
      if (running == roster.agents.end() || !running->second.contains(address))
        titles.push_back(health::AgentStatus{.name = name, .address = address}.title());
  }
  return health::shorten_missing(std::move(titles), kMissingBytesMax);
}

Result<Selection> select_agents(const Roster& roster, const std::vector<std::string>& selectors) {
  if (static_cast<std::size_t>(std::ranges::count_if(selectors, is_pattern)) > kPatternsMax)
    return fail(Code::kInvalidArgument, "a job takes at most {} patterns", kPatternsMax);
  Selection selection{.missing = missing_among(roster, selectors)};
  for (const std::string& selector : selectors) {
    KR_TRY(Targets targets, targets_of(roster, selector));
    if (const auto missing = targets.empty() ? missing_among(roster, {selector}) : std::vector<std::string>();
        !missing.empty())
      return fail(Code::kNotFound, "no running agent matches {}; missing: {}", selector, fmt::join(missing, ", "));
    if (targets.empty() && roster.is_complete) return fail(Code::kNotFound, "no running agent matches {}", selector);
    if (targets.empty()) return fail(Code::kNotFound, "no running agent matches {}; {}", selector, kIncompleteRoster);
    selection.agents.merge(targets);
    if (selection.agents.size() > kTargetsMax)
      return fail(Code::kInvalidArgument, "a job takes at most {} agents", kTargetsMax);
    if (!roster.is_complete && is_pattern(selector)) selection.open_patterns.push_back(selector);
  }
  if (message_text(selection.open_patterns).size() > kOpenPatternsBytesMax)
    return fail(Code::kUnavailable, "{}; try again in a minute", kIncompleteRoster);
  return selection;
}

}  // namespace kraken::preheat
