// The retention rules that teams set for themselves.

#include "config/expression.h"
#include "config/values.h"
#include "http/request_info.h"
#include "src/api/messages/retention.h"
#include "src/core/repository_pattern.h"
#include "src/node/metadata/settings.h"
#include "src/node/policy/commands.h"
#include "src/node/teams/routes.h"

namespace kraken::teams {
namespace {

using http::RequestHead;
using metadata::kRetentionRules;

constexpr std::uint64_t kNewestMax = 1'000'000;

Result<std::uint64_t> seconds_of(const std::string& text, const char* name) {
  if (text.empty()) return 0;
  const auto period = config::parse_duration(text);
  if (!period) return std::unexpected(period.error().within(name));
  if (*period < std::chrono::seconds(1) || *period > std::chrono::days(36500))
    return fail(Code::kInvalidArgument, "{}: \"{:.40}\" is not a period such as 12h or 30d", name, text);
  return static_cast<std::uint64_t>(*period / std::chrono::seconds(1));
}

Result<upkeep::StoredRetention> rule_of(const RequestHead& head, const api::Teams::Retention& request) {
  upkeep::StoredRetention rule{request.repositories, http::actor_of(head), system_clock().wall(), request.tags,
                               request.newest};
  KR_TRY(rule.pushed_within_s, seconds_of(request.pushed_within, "pushed_within"));
  KR_TRY(rule.pulled_within_s, seconds_of(request.pulled_within, "pulled_within"));
  KR_TRY(rule.untagged_s, seconds_of(request.untagged, "untagged"));
  if (rule.newest > kNewestMax) return fail(Code::kInvalidArgument, "newest must be at most {}", kNewestMax);
  const bool keeps_tags = rule.newest + rule.pushed_within_s + rule.pulled_within_s > 0;
  if (!keeps_tags && (!rule.tags.empty() || rule.untagged_s == 0))
    return fail(Code::kInvalidArgument,
                "say which tags to keep (newest, pushed within or pulled within), or how long to keep untagged images");
  if (keeps_tags && rule.tags.empty())
    return fail(Code::kInvalidArgument, "say which tags the rule may delete; `--tags '.*'` stands for all");
  if (keeps_tags) KR_CHECK(config::check_tag_expression(rule.tags));
  return rule;
}

/// A wider rule decides on the tags that the stored one is about to let go, but only after the usual delay.
net::Task<> begin_review(Context& context, std::string pattern) {
  KR_CO_CHECK(co_await context.metadata.settings().put_text(metadata::kReviews.of(pattern),
                                                            policy::review_text(system_clock().wall())));
  co_return Result<>();
}

net::Task<Applied> set_retention(Context& context, const RequestHead& head, api::Teams::Retention request) {
  KR_CO_CHECK(RepositoryPattern::parse(request.repositories));
  KR_CO_CHECK(http::check_admin(head, request.repositories));
  const auto row = kRetentionRules.of(request.repositories);
  KR_CO_TRY(const auto snapshot, co_await context.service.deps.policy.current({row}));
  const policy::Table& table = snapshot->table<policy::Retention>();
  const policy::EntryPtr old = table.find(row);
  if (old) KR_CO_CHECK(policy::check_not_documented(old->source));
  if (head.method == http::Method::kDelete) {
    if (old) KR_CO_CHECK(co_await begin_review(context, request.repositories));
    co_return co_await remove_row(context, row, request.repositories + " had no stored retention rule");
  }
  KR_CO_TRY(const auto rule, rule_of(head, request));
  if (const std::size_t most = policy::kind_of(policy::Retention()).facts.count_max;
      !old && table.stored.size() >= most)
    co_return fail(Code::kTooLarge, "the cluster has {} retention rules; remove some", most);
  const auto is_same = [&rule](const std::string& text) {
    const auto stored = parse_message<upkeep::StoredRetention>(text);
    return stored && stored->deletes_like(rule);
  };
  if (old && request.replace && !is_same(old->text)) KR_CO_CHECK(co_await begin_review(context, request.repositories));
  const auto change = [&](std::optional<std::string>& text) -> Result<> {
    if (text && is_same(*text)) return {};  // setting it again does not put it off
    if (text && !request.replace)
      return fail(Code::kConflict, "{} has another rule, see `kraken retention ls`; pass --replace to change it",
                  request.repositories);
    text = message_text(rule);
    return {};
  };
  KR_CO_CHECK(co_await policy::edit_row(context.metadata.settings(), row, change));
  co_return co_await await_nodes(context, row);
}

net::Task<upkeep::StoredRetentions> list_retention(Context& context, const RequestHead& head) {
  KR_CO_TRY(const auto snapshot, co_await context.service.deps.policy.current({kRetentionRules.of()}));
  upkeep::StoredRetentions all;
  for (const policy::EntryPtr& entry : snapshot->all<policy::Retention>()) {
    const auto& [rule, by, at] = entry->as<policy::Retention>();
    if (!http::check_admin(head, rule.repositories.front())) continue;
    if (entry->source.is_file && head.query("files") != "true") continue;
    all.rules.emplace_back(upkeep::StoredRetention::of(rule, by, at)).source = entry->source.str();
  }
  co_return all;
}

}  // namespace

void add_retention_routes(const Binder& serve) {
  serve(api::kTeams.retention_rules, list_retention);
  serve(api::kTeams.set_retention, set_retention);
  serve(api::kTeams.remove_retention, set_retention);
}

}  // namespace kraken::teams
