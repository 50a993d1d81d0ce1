#include "src/access/agent_names.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "config/values.h"
#include "src/access/directory.h"

namespace kraken::access {
namespace {

using nlohmann::json;
using std::chrono::seconds;

constexpr std::string_view kPrefix = "agent/";
constexpr std::string_view kExpiries = "expiry/revoked-agent/";
constexpr Duration kClockSkewMax = std::chrono::days(1);

bool has_passed(const std::string& unix_time, WallTime now) {
  const auto limit = std::max<std::time_t>(std::chrono::system_clock::to_time_t(now - kClockSkewMax), 0);
  return config::parse_integer(unix_time).value_or(UINT64_MAX) < static_cast<std::uint64_t>(limit);
}

std::string text_of(const AgentNames::Holder& holder) {
  return json{{"key", holder.key},
              {"until", std::chrono::duration_cast<seconds>(holder.until.time_since_epoch()).count()}}
      .dump();
}

std::optional<AgentNames::Holder> holder_in(const SharedRows::Row& row) {
  const json value = json::parse(row.value, nullptr, false);
  if (!value.is_object()) return std::nullopt;
  const auto key = value.find("key");
  const auto until = value.find("until");
  if (key == value.end() || !key->is_string() || until == value.end() || !until->is_number_integer())
    return std::nullopt;
  return AgentNames::Holder{.key = key->get<std::string>(), .until = WallTime(seconds(until->get<std::int64_t>()))};
}

}  // namespace

/// The slash at its end, which no host's name has, keeps "app1" from finding "app10".
std::string AgentNames::row_of(const std::string& name) { return fmt::format("{}{}/", kPrefix, name); }

net::Task<AgentNames::Seen> AgentNames::look(std::string name, WallTime now) {
  KR_CO_TRY(const auto rows, co_await rows_.list(row_of(name)));
  if (rows.empty()) co_return Seen{};
  Seen seen{.holder = holder_in(rows.front()), .revision = rows.front().revision};
  if (seen.holder && seen.holder->until <= now) seen.holder.reset();
  co_return seen;
}

net::Task<void> AgentNames::take(std::string name, Holder holder, std::uint64_t revision) {
  KR_CO_TRY(const bool is_ours, co_await rows_.put(row_of(name), text_of(holder), revision));
  if (!is_ours)
    co_return fail(Code::kConflict,
                   "two hosts are enrolling as agent {} at the same time; give each its own agent.label", name);
  co_return Result<>{};
}

net::Task<void> AgentNames::revoke(Holder holder) {
  const std::string until = std::to_string(std::chrono::system_clock::to_time_t(holder.until));
  KR_CO_CHECK(co_await rows_.put(std::string(Directory::kRevokedKeys) + holder.key, until, 0));
  co_return Result<>{};
}

std::string AgentNames::expiry_row_of(const std::string& name) { return fmt::format("{}{}/", kExpiries, name); }

std::string AgentNames::expiry_of(const std::string& reservation, WallTime now) {
  const auto holder = holder_in({.name = {}, .value = reservation});
  return holder ? std::to_string(std::chrono::system_clock::to_time_t(std::max(holder->until, now + kEnrolledLifetime)))
                : "";
}

net::Task<void> AgentNames::forget_revoked_names(WallTime now, Duration lifetime_max) {
  const std::string prefix = fmt::format("{}agent/", Directory::kRevokedNames);
  KR_CO_TRY(const auto revoked, co_await rows_.list(prefix));
  KR_CO_TRY(const auto listed, co_await rows_.list(std::string(kExpiries)));
  std::map<std::string, SharedRows::Row> expiries;
  for (const SharedRows::Row& row : listed) expiries[row.name] = row;
  for (const SharedRows::Row& row : revoked) {
    const std::string expiry = expiry_row_of(row.name.substr(prefix.size()));
    const bool has_ended = has_passed(row.value, now - std::max(lifetime_max, kEnrolledLifetime)) &&
                           (lifetime_max > Duration::zero() || has_passed(expiries[expiry].value, now));
    if (has_ended) {
      KR_CO_CHECK(co_await rows_.put(row.name, std::nullopt, row.revision));
    } else {
      expiries.erase(expiry);
    }
  }
  for (const auto& [name, row] : expiries)
    if (has_passed(row.value, now)) KR_CO_CHECK(co_await rows_.put(name, std::nullopt, row.revision));
  co_return Result<>();
}

net::Task<void> AgentNames::forget(WallTime now, Duration grace, Duration lifetime_max) {
  KR_CO_CHECK(co_await forget_revoked_names(now, lifetime_max));
  KR_CO_TRY(const auto revoked, co_await rows_.list(std::string(Directory::kRevokedKeys)));
  for (const SharedRows::Row& row : revoked)
    if (has_passed(row.value, now)) KR_CO_CHECK(co_await rows_.put(row.name, std::nullopt, row.revision));

  KR_CO_TRY(const auto rows, co_await rows_.list(std::string(kPrefix)));
  for (const SharedRows::Row& row : rows) {
    const auto holder = holder_in(row);
    if (holder && holder->until <= now - grace) KR_CO_CHECK(co_await rows_.put(row.name, std::nullopt, row.revision));
  }
  co_return Result<>{};
}

}  // namespace kraken::access
