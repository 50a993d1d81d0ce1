// Robot tokens, and disabled subjects.

#include "config/values.h"
#include "http/request_info.h"
#include "src/node/access/author.h"
#include "src/node/access/known_subjects.h"
#include "src/node/metadata/settings.h"
#include "src/node/policy/commands.h"
#include "src/node/policy/rights_rows.h"
#include "src/node/teams/routes.h"

namespace kraken::teams {
namespace {

using namespace std::chrono_literals;
using access::Robot;
using http::RequestHead;

constexpr std::chrono::days kLifetimeMax{3650};

Result<> require_authentication(const Context& context) {
  if (context.service.deps.gate != nullptr) return {};
  return fail(Code::kUnsupported, "authentication is disabled; set `access.enabled: true`, without `access.open`");
}

Result<std::string> robot_name(std::string name) {
  if (name.starts_with(access::kRobotPrefix)) name.erase(0, access::kRobotPrefix.size());
  if (!TagName::parse(name))
    return fail(Code::kInvalidArgument, "invalid token name: use 1 to 128 letters, digits, '_', '-' or '.'");
  return name;
}

Result<std::chrono::seconds> period_of(const std::string& text, const char* key, std::chrono::seconds fallback,
                                       std::chrono::seconds least) {
  if (text.empty()) return fallback;
  KR_TRY(const Duration period, config::parse_duration(text));
  if (period < least || period > kLifetimeMax)
    return fail(Code::kInvalidArgument, "{} must be from {}s to {}d", key, least.count(), kLifetimeMax.count());
  return std::chrono::ceil<std::chrono::seconds>(period);
}

Result<> check_owner(const RequestHead& head, const Robot& robot) {
  for (const std::string& pattern : robot.on) KR_CHECK(http::check_admin(head, pattern));
  return {};
}

Result<Applied> renew(Robot& robot, const RequestHead& head, const api::Teams::Robot& request) {
  KR_CHECK(check_owner(head, robot));
  KR_TRY(const auto ttl, period_of(request.ttl, "ttl", std::chrono::seconds(robot.ttl_s), 1s));
  KR_TRY(const auto overlap, period_of(request.overlap, "overlap", 0s, 0s));
  robot.ttl_s = static_cast<std::uint64_t>(ttl.count());
  return Applied{.secret = access::rotate_secret(robot, system_clock().wall(), overlap), .expires = robot.expires};
}

net::Task<Applied> create_token(Context& context, const RequestHead& head, api::Teams::Robot request) {
  KR_CO_CHECK(require_authentication(context));
  const policy::Author author = access::author_of(context.service.deps.gate, head);
  Robot wanted{
      .may = policy::may_of(request.may), .on = policy::may_of(request.on), .ttl_s = std::chrono::days(90) / 1s};
  KR_CO_TRY(wanted.name, robot_name(request.name));
  KR_CO_CHECK(config::check(config::AccessRule{wanted.on, {"anyone"}, wanted.may}));
  policy::Value value = std::move(wanted);
  const policy::Kind& kind = policy::kind_of(value);
  KR_CO_CHECK(policy::check_new(value, author));
  KR_CO_CHECK(kind.complete(value, nullptr, author));
  auto& robot = std::get<Robot>(value);
  KR_CO_TRY(Applied applied, renew(robot, head, request));
  if (context.service.deps.gate->robots().size() >= kind.facts.count_max)
    co_return fail(Code::kTooLarge, "the cluster has {} tokens; remove some", kind.facts.count_max);
  KR_CO_TRY(const auto written, co_await context.metadata.settings().put(metadata::kRobots.of(robot.name), robot, 0));
  if (!written)
    co_return fail(Code::kAlreadyExists, "token {} exists; choose another name, or use `kraken token rotate`",
                   robot.name);
  co_return co_await await_nodes(context, metadata::kRobots.of(robot.name), std::move(applied));
}

net::Task<Applied> rotate_token(Context& context, const RequestHead& head, api::Teams::Robot request) {
  KR_CO_TRY(const std::string name, robot_name(request.name));
  Applied applied;
  const auto rotate = [&](std::optional<Robot>& robot, const policy::Source& source) -> Result<> {
    const std::uint64_t ttl_s = robot->ttl_s;
    KR_TRY(applied, renew(*robot, head, request));
    // The next apply would undo either.
    return robot->has_given_secret || robot->ttl_s != ttl_s ? policy::check_not_documented(source) : Result<>();
  };
  KR_CO_CHECK(co_await context.service.change_robot(name, rotate));
  co_return co_await await_nodes(context, metadata::kRobots.of(name), std::move(applied));
}

net::Task<Applied> remove_token(Context& context, const RequestHead& head, api::Teams::Robot request) {
  KR_CO_TRY(const std::string name, robot_name(request.name));
  const auto remove = [&](std::optional<Robot>& robot, const policy::Source& source) -> Result<> {
    KR_CHECK(check_owner(head, *std::exchange(robot, std::nullopt)));
    return policy::check_not_documented(source);
  };
  const auto removed = co_await context.service.change_robot(name, remove);
  if (!removed && removed.error().code != Code::kNotFound) co_return std::unexpected(removed.error());
  const std::string warning = removed ? "" : "there was no token " + name + "; nothing was removed";
  co_return co_await await_nodes(context, metadata::kRobots.of(name), {.warning = warning});
}

net::Task<RobotList> list_tokens(Context& context, const RequestHead& head) {
  KR_CO_TRY(const auto snapshot, co_await context.service.deps.policy.current({metadata::kRobots.of()}));
  const access::Gate* const gate = context.service.deps.gate;
  RobotList list;
  for (const policy::EntryPtr& entry : snapshot->all<Robot>()) {
    Robot robot = entry->as<Robot>();
    robot.secrets.clear();
    robot.source = entry->source.str();
    robot.disabled = gate != nullptr && gate->is_disabled(std::string(access::kRobotPrefix) + robot.name);
    if (check_owner(head, robot)) list.tokens.push_back(std::move(robot));
  }
  co_return list;
}

/// The known subject that the request names. With `unknown`, all that it may stand for if there is none.
net::Task<Names> subjects_of(Context& context, api::Teams::Subject request) {
  access::Gate* const gate = context.service.deps.gate;
  const access::SubjectRecords records{context.metadata, *gate, context.nodes};
  const auto known = co_await access::find_subjects(records, request.subject);
  if (!known && request.unknown) co_return access::subjects_named(request.subject, gate->issuers());
  KR_CO_CHECK(known);
  KR_CO_TRY(std::string subject, access::only_subject(request.subject, *known));
  co_return Names{std::move(subject)};
}

net::Task<> reject_logins(Context& context, std::string subject) {
  const auto row = metadata::kDisabledSubjects.of(subject);
  KR_CO_CHECK(co_await context.metadata.settings().put(row, ""));
  if (!context.service.deps.gate->has_issuer(subject)) co_return Result<>();
  KR_CO_CHECK(co_await await_nodes(context, row));  // so that no node gives a later login
  KR_CO_CHECK(
      co_await context.metadata.settings().put(metadata::kLoginsEnded.of(subject), context.metadata.here().time_ms));
  KR_CO_CHECK(co_await await_nodes(context, metadata::kLoginsEnded.of(subject)));
  co_return Result<>();
}

net::Task<Applied> disable(Context& context, const RequestHead& head, api::Teams::Subject request) {
  KR_CO_CHECK(require_authentication(context));
  KR_CO_TRY(const Names subjects, co_await subjects_of(context, std::move(request)));
  if (std::ranges::contains(subjects, head.subject.name))
    co_return fail(Code::kConflict, "you cannot disable yourself");
  for (const std::string& subject : subjects) KR_CO_CHECK(co_await reject_logins(context, subject));
  co_return co_await await_nodes(context, std::string(metadata::kDisabledSubjects.prefix), {.subjects = subjects});
}

net::Task<Applied> enable(Context& context, api::Teams::Subject request) {
  KR_CO_CHECK(require_authentication(context));
  const auto& kind = metadata::kDisabledSubjects;
  // A row may also have a name that nobody can have any more.
  Names named = access::subjects_named(request.subject, context.service.deps.gate->issuers()).value_or(Names());
  named.push_back(access::escape_name(request.subject));
  Applied applied;
  KR_CO_TRY(const auto rows, co_await context.metadata.settings().list(kind.prefix));
  for (const metadata::Setting& row : rows)
    if (std::ranges::contains(named, kind.rest_of(row.name))) applied.subjects.push_back(kind.rest_of(row.name));
  if (applied.subjects.empty()) {
    KR_CO_TRY(applied.subjects, co_await subjects_of(context, request));
    applied.warning = applied.subjects.front() + " was not disabled";
  } else if (!request.unknown) {
    KR_CO_TRY(const std::string subject, access::only_subject(request.subject, applied.subjects));
    applied.subjects = {subject};
  }
  for (const std::string& subject : applied.subjects)
    KR_CO_CHECK(co_await context.metadata.settings().erase(kind.of(subject)));
  co_return co_await await_nodes(context, std::string(kind.prefix), std::move(applied));
}

net::Task<api::SeenSubjects> list_seen(Context& context, api::Permissions::Subjects request) {
  KR_CO_CHECK(require_authentication(context));
  co_return access::seen_here(*context.service.deps.gate, request);
}

net::Task<NameList> list_disabled(Context& context) {
  NameList list;
  for (const auto& row : context.service.deps.settings.below(metadata::kDisabledSubjects.prefix))
    list.names.push_back(metadata::kDisabledSubjects.rest_of(row.name));
  co_return list;
}

}  // namespace

void add_account_routes(const Binder& serve) {
  serve(api::kTeams.tokens, list_tokens);
  serve(api::kTeams.create_token, create_token);
  serve(api::kTeams.rotate_token, rotate_token);
  serve(api::kTeams.remove_token, remove_token);
  serve(api::kTeams.disabled, list_disabled);
  serve(api::kTeams.disable, disable);
  serve(api::kTeams.enable, enable);
  serve(api::kPermissions.node_seen, list_seen);
}

}  // namespace kraken::teams
