#include "src/node/access/agent_names.h"

#include <map>
#include <utility>

#include "config/values.h"
#include "src/base/json_fields.h"

namespace kraken::access {
namespace {

using metadata::kAgentNames, metadata::Setting;
using std::chrono::seconds;

constexpr Duration kClockSkewMax = std::chrono::days(1);

struct NameHolderRow {
  std::string key{};
  std::int64_t until = 0;  // Unix time
  void fields(this auto& s, auto each) { KR_REQUIRED(key, until) }
};

bool has_passed(const std::string& unix_time, WallTime now) {
  const auto limit = std::max<std::time_t>(std::chrono::system_clock::to_time_t(now - kClockSkewMax), 0);
  return config::parse_integer(unix_time).value_or(UINT64_MAX) < static_cast<std::uint64_t>(limit);
}

}  // namespace

std::string to_setting(const NameHolder& holder) {
  return message_text(NameHolderRow{holder.key, std::chrono::system_clock::to_time_t(holder.until)});
}

Result<NameHolder> from_setting(std::string_view text, std::type_identity<NameHolder> /*type*/) {
  const auto row = parse_message<NameHolderRow>(text);
  if (!row) return fail(Code::kCorrupt, "the record of an agent's name is invalid");
  return NameHolder{.key = row->key, .until = WallTime(seconds(row->until))};
}

net::Task<AgentNames::Reservation> AgentNames::look(std::string name, WallTime now) {
  KR_CO_TRY(const Setting row, co_await settings_.get(row_of(name)));
  const auto holder = kAgentNames.value_of(row);
  co_return Reservation{.holder = holder && holder->until > now ? std::optional(*holder) : std::nullopt,
                        .revision = row.revision};
}

net::Task<void> AgentNames::take(std::string name, Holder holder, std::uint64_t revision) {
  KR_CO_TRY(const bool is_ours, co_await settings_.put(row_of(name), holder, revision));
  if (!is_ours)
    co_return fail(Code::kConflict,
                   "two hosts are enrolling as agent {} at the same time; give each its own agent.label", name);
  co_return Result<>{};
}

net::Task<void> AgentNames::revoke(Holder holder) {
  const std::string until = std::to_string(std::chrono::system_clock::to_time_t(holder.until));
  KR_CO_CHECK(co_await settings_.put(metadata::kRevokedKeys.of(holder.key), until, 0));
  co_return Result<>{};
}

std::string AgentNames::expiry_of(const Setting& reservation, WallTime now) {
  const auto holder = kAgentNames.value_of(reservation);
  return holder ? std::to_string(std::chrono::system_clock::to_time_t(std::max(holder->until, now + kEnrolledLifetime)))
                : "";
}

net::Task<void> AgentNames::forget_revoked_names(WallTime now, Duration lifetime_max) {
  const std::string prefix = metadata::kRevokedNames.of("agent/");
  KR_CO_TRY(const auto revoked, co_await settings_.list(prefix));
  KR_CO_TRY(const auto listed, co_await settings_.list(metadata::kRevocationEnds.prefix));
  std::map<std::string, Setting> expiries;
  for (const Setting& row : listed) expiries[row.name] = row;
  for (const Setting& row : revoked) {
    const std::string expiry = expiry_row_of(row.name.substr(prefix.size()));
    const bool has_ended = has_passed(row.text, now - std::max(lifetime_max, kEnrolledLifetime)) &&
                           (lifetime_max > Duration::zero() || has_passed(expiries[expiry].text, now));
    if (has_ended) {
      KR_CO_CHECK(co_await settings_.erase(row.name, row.revision));
    } else {
      expiries.erase(expiry);
    }
  }
  for (const auto& [name, row] : expiries)
    if (has_passed(row.text, now)) KR_CO_CHECK(co_await settings_.erase(name, row.revision));
  co_return Result<>();
}

net::Task<void> AgentNames::forget(WallTime now, Duration grace, Duration lifetime_max) {
  KR_CO_CHECK(co_await forget_revoked_names(now, lifetime_max));
  KR_CO_TRY(const auto revoked, co_await settings_.list(metadata::kRevokedKeys.prefix));
  for (const Setting& row : revoked)
    if (has_passed(row.text, now)) KR_CO_CHECK(co_await settings_.erase(row.name, row.revision));

  KR_CO_TRY(const auto rows, co_await settings_.list(kAgentNames.prefix));
  for (const Setting& row : rows) {
    const auto holder = kAgentNames.value_of(row);
    if (holder && holder->until <= now - grace) KR_CO_CHECK(co_await settings_.erase(row.name, row.revision));
  }
  co_return Result<>{};
}

}  // namespace kraken::access
