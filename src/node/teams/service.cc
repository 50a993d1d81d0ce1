#include "src/node/teams/service.h"

#include <ranges>

#include "config/issuers.h"
#include "src/base/json_fields.h"
#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/node/metadata/settings.h"
#include "src/node/policy/commands.h"
#include "src/node/policy/rights_rows.h"
#include "src/node/teams/stored.h"

namespace kraken::teams {

using namespace std::chrono_literals;
using metadata::kBlocks, metadata::kDisabledSubjects, metadata::kLoginsEnded, metadata::kPolicyPrefix,
    metadata::kRobots;

namespace {

std::optional<WallTime> logins_end(const metadata::Setting& row) {
  const auto unix_ms = kLoginsEnded.value_of(row);
  return unix_ms ? std::optional(WallTime(std::chrono::milliseconds(*unix_ms + 1))) : std::nullopt;
}

/// The rows below kPolicyPrefix that are no part of a policy::Snapshot.
std::vector<std::string> own_prefixes() {
  return {kBlocks.of(), kDisabledSubjects.of(), kLoginsEnded.of(), metadata::kCachedFrom.of(),
          metadata::kHadTeams.of()};
}

}  // namespace

Service::Service(Deps dependencies, const kv::View& store) : deps(std::move(dependencies)) {
  if (deps.gate != nullptr) deps.gate->needs_pull_secret = std::bind_front(&PullSecrets::is_private, &pull_secrets);
  if (deps.backends != nullptr)
    deps.backends->on_upstream_request = [this](const std::string& repository) {
      activity.add({.name = repository, .upstream_requests = 1});
    };
  if (deps.backends != nullptr)
    deps.backends->secrets().borrow = std::bind_front(&OtherNodes::lent_secrets, &deps.other_nodes);
  publish_blocks();
  // A damaged store is repaired from the other nodes, and read then.
  for (const std::string& prefix : own_prefixes())
    std::ignore = deps.settings.load(store, prefix, std::bind_front(&Service::apply, this));
  deps.policy.subscribe(std::bind_front(&Service::enforce, this));
}

void Service::add_workers(net::WorkerScope& scope) {
  scope.add(deps.settings.follow_all(deps.metadata.settings(), own_prefixes(), std::bind_front(&Service::apply, this)));
  scope.add({.name = "teams.upkeep",
             .step = [this] { return keep_up(); },
             .every = 5s,
             .on_failure = {log::Level::kDebug, "teams.upkeep_failed"}});
}

void Service::apply(const std::vector<metadata::Setting>& changes) {
  bool has_blocks = false;
  for (const metadata::Setting& row : changes) {
    const std::string name = row.name.substr(row.name.find('/', kPolicyPrefix.size()) + 1);
    if (kBlocks.has(row.name)) {
      has_blocks = true;
      const std::scoped_lock lock(mutex_);
      blocks_.erase(name);
      if (const auto block = kBlocks.value_of(row)) blocks_[name] = *block;
    } else if (metadata::kCachedFrom.has(row.name)) {
      const CachedFrom record = metadata::kCachedFrom.value_of(row).value_or(CachedFrom());
      cached.set(name, row.exists() ? std::optional(record) : std::nullopt);
      pull_secrets.note_record(record);
      has_blocks |= pull_secrets.is_on() != agent_policy()->passthrough;
    } else if (deps.gate != nullptr && kLoginsEnded.has(row.name)) {
      deps.gate->end_logins(name, logins_end(row));
    } else if (deps.gate != nullptr && kDisabledSubjects.has(row.name)) {
      deps.gate->set_disabled(name, row.exists());
    }
  }
  if (has_blocks) publish_blocks();
}

void Service::enforce(const policy::Snapshot& now, const policy::Snapshot& before) {
  using access::Robot;
  if (now.version<config::Quota>() != before.version<config::Quota>()) {
    Quotas::Limits limits;
    for (const policy::EntryPtr& entry : now.all<config::Quota>())
      limits[entry->as<config::Quota>().repositories] = entry->as<config::Quota>().bytes;
    quotas.set(limits);
  }
  if (deps.gate == nullptr) return;
  for (const policy::EntryPtr& entry : before.table<Robot>().changed_from(now.table<Robot>()))
    if (!now.table<Robot>().find(entry->row)) deps.gate->robots().set(kRobots.rest_of(entry->row), std::nullopt);
  for (const policy::EntryPtr& entry : now.table<Robot>().changed_from(before.table<Robot>()))
    deps.gate->robots().set(kRobots.rest_of(entry->row),
                            entry->is_readable() ? std::optional(entry->as<Robot>()) : std::nullopt);
}

void Service::publish_blocks() {
  const std::scoped_lock lock(mutex_);
  AgentPolicy policy{.passthrough = pull_secrets.is_on()};
  for (const auto& [row, block] : blocks_) policy.blocks.emplace(block.digest, block.reason);
  if (policy.passthrough || !policy.blocks.empty())
    policy.version = Digest::of(message_text(policy)).hex().substr(0, 16);
  deps.blocks.set(policy.blocks);
  agent_policy_ = std::make_shared<const AgentPolicy>(std::move(policy));
}

std::shared_ptr<const AgentPolicy> Service::agent_policy() const {
  const std::scoped_lock lock(mutex_);
  return agent_policy_;
}

std::vector<Block> Service::blocks() const {
  const std::scoped_lock lock(mutex_);
  std::vector<Block> all;
  for (const auto& [row, block] : blocks_) all.push_back(block);
  return all;
}

std::string Service::largest_team() const {
  const std::scoped_lock lock(mutex_);
  return largest_team_;
}

std::vector<std::string> Service::notes() const {
  constexpr std::size_t kNamedMax = 10;
  if (deps.gate == nullptr) return {};
  std::vector<std::string> notes;
  auto tokens = deps.gate->robots().in_use(system_clock().wall());
  std::erase_if(tokens, std::not_fn(&access::Robots::Expiry::is_near));
  for (const auto& token : tokens | std::views::take(kNamedMax))
    notes.push_back(
        fmt::format("token {} is in use and expires at {}; {}", token.name, to_rfc3339(token.at), token.remedy));
  if (tokens.size() > kNamedMax)
    notes.push_back(fmt::format("{} more tokens in use expire soon; see `kraken token ls`", tokens.size() - kNamedMax));
  return notes;
}

net::Task<> Service::change_robot(std::string name, RobotChange change) const {
  bool is_removed = false;
  const auto edit = [&](std::optional<std::string>& text) -> Result<> {
    if (!text) return fail(Code::kNotFound, "token {} not found; see `kraken token ls`", name);
    policy::RowText row = policy::RowText::parse(*text);
    KR_TRY(std::optional robot, parse_message<access::Robot>(row.text));
    KR_CHECK(change(robot, row.source));
    is_removed = !robot;
    if (robot) row.text = message_text(*robot);
    text = robot ? std::optional(row.str()) : std::nullopt;
    return {};
  };
  KR_CO_CHECK(co_await deps.metadata.settings().update_text(kRobots.of(name), edit));
  if (is_removed)
    KR_CO_CHECK(co_await policy::forget_subject(deps.metadata.settings(), std::string(access::kRobotPrefix) + name));
  co_return Result<>();
}

net::Task<> Service::tidy_cached(std::vector<Usage> repositories) {
  std::set<std::string> filled;
  for (const Usage& one : repositories) {
    filled.insert(one.name);
    if (const auto name = Repository::parse(one.name); name && one.cached_manifests > 0)
      KR_CO_CHECK(co_await pull_secrets.record_if_missing(*name));
  }
  co_return co_await cached.forget_empty(std::move(filled));
}

net::Task<> Service::tidy() {
  constexpr std::chrono::days kExpiredKept{90};  // so that its users learn why it fails
  if (deps.gate == nullptr) co_return Result<>();
  constexpr std::size_t kSeriesMax = 100;
  std::map<std::string, double> expiries;
  const auto tokens = deps.gate->robots().in_use(system_clock().wall());
  for (const auto& token : tokens | std::views::take(kSeriesMax))
    expiries[token.name] = in_seconds(token.at.time_since_epoch());
  metrics::set_gauges("kraken_token_expiry_timestamp_seconds",
                      "When a robot token expires, for the next 100 of those that were used in the last 30 days",
                      "token", expiries);
  for (const metadata::Setting& row : deps.settings.below(kLoginsEnded.prefix))
    if (logins_end(row) < system_clock().wall() - config::kLoginLifetimeMax)
      KR_CO_CHECK(co_await deps.metadata.settings().erase(row.name, row.revision));
  const WallTime limit = system_clock().wall() - kExpiredKept;
  auto uses = deps.gate->robots().take_uses();
  // A document's token stays, or the next apply would start its lifetime again.
  const auto is_over = [limit](const access::Robot& robot, const policy::Source& source) {
    return robot.expires < limit && source.document.empty();
  };
  const auto snapshot = deps.policy.snapshot();
  for (const policy::EntryPtr& entry : snapshot->all<access::Robot>())
    if (is_over(entry->as<access::Robot>(), entry->source)) uses.emplace(entry->as<access::Robot>().name, "");
  for (const auto& [name, day] : uses) {
    const auto changed =
        co_await change_robot(name, [&](std::optional<access::Robot>& robot, const policy::Source& source) {
          robot->last_used = std::max(robot->last_used, day);
          if (is_over(*robot, source)) robot.reset();
          return Result<>();
        });
    if (!changed && changed.error().code != Code::kNotFound) co_return changed;
  }
  co_return Result<>();
}

net::Task<> Service::measure() {
  constexpr std::size_t kLargestMax = 100;
  KR_CO_TRY(const auto repositories, co_await stored_in(deps.metadata, "**", metadata::Read::kLocal));
  std::map<std::string, double> stored, limits, shown;
  for (const Usage& one : repositories)
    for (const std::string& team : quotas.teams_of(one.name)) stored[team] += static_cast<double>(one.stored_bytes);
  std::multimap<double, std::string, std::greater<>> by_size;
  for (const auto& [team, bytes] : stored)
    if (team != "**") by_size.emplace(bytes, team);
  for (const auto& [bytes, team] : by_size)
    if (shown.size() < kLargestMax) shown[team] = bytes;
  for (const auto& [team, limit] : quotas.limits()) {
    limits[team] = static_cast<double>(limit);
    shown[team] = stored[team];
  }
  metrics::set_gauges("kraken_team_stored_bytes",
                      "Bytes of pushed images, for the 100 largest teams and those with a quota", "team", shown);
  metrics::set_gauges("kraken_team_quota_bytes", "The team's quota", "team", limits);
  {
    const std::scoped_lock lock(mutex_);
    largest_team_ = by_size.empty() ? ""
                                    : fmt::format("Of the teams, {} stores the most, {}; see `kraken usage`",
                                                  by_size.begin()->second, human_bytes(by_size.begin()->first));
  }
  co_return co_await tidy_cached(repositories);
}

/// Fails until the next measurement if the last one has failed.
net::Task<> Service::keep_up() {
  constexpr int kIdleFactor = 500;  // a large cluster is measured less often
  KR_CO_CHECK(co_await tidy());
  if (const MonotonicTime began = system_clock().monotonic(); began >= measure_at_) {
    measured_ = co_await measure();
    const MonotonicTime ended = system_clock().monotonic();
    measure_at_ = ended + std::min<Duration>(kIdleFactor * (ended - began), 1min);
  }
  co_return measured_;
}

}  // namespace kraken::teams
