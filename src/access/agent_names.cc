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

net::Task<void> AgentNames::forget(WallTime now) {
  const auto expired = static_cast<std::uint64_t>(std::chrono::system_clock::to_time_t(now));
  KR_CO_TRY(const auto revoked, co_await rows_.list(std::string(Directory::kRevokedKeys)));
  for (const SharedRows::Row& row : revoked)
    if (config::parse_integer(row.value).value_or(UINT64_MAX) < expired)
      KR_CO_CHECK(co_await rows_.put(row.name, std::nullopt, row.revision));

  KR_CO_TRY(const auto rows, co_await rows_.list(std::string(kPrefix)));
  for (const SharedRows::Row& row : rows) {
    const auto holder = holder_in(row);
    if (holder && holder->until <= now) KR_CO_CHECK(co_await rows_.put(row.name, std::nullopt, row.revision));
  }
  co_return Result<>{};
}

}  // namespace kraken::access
