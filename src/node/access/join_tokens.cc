#include "src/node/access/join_tokens.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "src/core/digest.h"
#include "src/core/join_token.h"

namespace kraken::access {

using metadata::kJoinTokens, metadata::Setting;
using nlohmann::json;
using std::chrono::seconds;

std::string to_setting(const KnownToken& token) {
  return json{{"secret", token.hash},
              {"uses", token.uses},
              {"until", std::chrono::duration_cast<seconds>(token.until.time_since_epoch()).count()},
              {"replaces", token.replaces}}
      .dump();
}

/// Without its id. A row of a later release may have more, or something else.
Result<KnownToken> from_setting(std::string_view text, std::type_identity<KnownToken> /*type*/) {
  const json value = json::parse(text, nullptr, false);
  const auto hash = value.find("secret");
  const auto uses = value.find("uses");
  const auto until = value.find("until");
  const auto replaces = value.find("replaces");
  if (hash == value.end() || !hash->is_string() || uses == value.end() || !uses->is_number_unsigned() ||
      until == value.end() || !until->is_number_integer() || replaces == value.end() || !replaces->is_boolean())
    return fail(Code::kCorrupt, "the record of a join token is invalid");
  return KnownToken{.id = {},
                    .hash = hash->get<std::string>(),
                    .uses = uses->get<std::uint32_t>(),
                    .until = WallTime(seconds(until->get<std::int64_t>())),
                    .replaces = replaces->get<bool>()};
}

std::string why_not(const KnownToken& token, WallTime now) {
  if (token.until <= now) return "the token has expired";
  if (token.uses == 0) return "the token has no uses left";
  return {};
}

net::Task<void> JoinTokens::add(KnownToken token) {
  KR_CO_TRY(const bool is_new, co_await settings_.put(kJoinTokens.of(token.id), token, 0));
  if (!is_new) co_return fail(Code::kConflict, "join token {} already exists", token.id);
  co_return Result<>{};
}

net::Task<std::vector<KnownToken>> JoinTokens::list() {
  KR_CO_TRY(const auto rows, co_await settings_.list(kJoinTokens.prefix));
  std::vector<KnownToken> out;
  for (const Setting& row : rows)
    if (auto token = kJoinTokens.value_of(row)) out.emplace_back(*std::move(token)).id = kJoinTokens.rest_of(row.name);
  co_return out;
}

net::Task<void> JoinTokens::revoke(std::string id) {
  const auto remove = [&](std::optional<std::string>& text) -> Result<> {
    if (!std::exchange(text, std::nullopt)) return fail(Code::kNotFound, "join token {} not found", id);
    return {};
  };
  co_return co_await settings_.update_text(kJoinTokens.of(id), remove, Code::kOverloaded);
}

net::Task<KnownToken> JoinTokens::find(std::string id, std::string secret, WallTime now) {
  KR_CO_TRY(const Setting row, co_await settings_.get(kJoinTokens.of(id)));
  auto token = kJoinTokens.value_of(row);
  if (!token || !equal_secrets(token->hash, Digest::of(secret).hex()))
    co_return fail(Code::kNotFound, "unknown join token; create one with `kraken cert token --agents`");
  if (token->until <= now)
    co_return fail(Code::kDenied, "the token has expired; create a new one with `kraken cert token --agents`");
  token->id = std::move(id);
  co_return token;
}

net::Task<void> JoinTokens::use(std::string id, WallTime now) {
  const auto take_one = [now](std::optional<KnownToken>& token) -> Result<> {
    if (!token) return fail(Code::kDenied, "the token was revoked");
    if (std::string why = why_not(*token, now); !why.empty()) return fail(Code::kDenied, "{}", why);
    --token->uses;
    return {};
  };
  return settings_.update(kJoinTokens.of(id), take_one, Code::kOverloaded);
}

net::Task<void> JoinTokens::forget(WallTime now) {
  KR_CO_TRY(const auto rows, co_await settings_.list(kJoinTokens.prefix));
  for (const Setting& row : rows) {
    const auto token = kJoinTokens.value_of(row);
    // Whoever changed it meanwhile knows better.
    if (token && !why_not(*token, now).empty()) KR_CO_CHECK(co_await settings_.erase(row.name, row.revision));
  }
  co_return Result<>{};
}

}  // namespace kraken::access
