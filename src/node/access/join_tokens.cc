#include "src/node/access/join_tokens.h"

#include <utility>

#include "src/base/json_fields.h"
#include "src/core/digest.h"
#include "src/core/join_token.h"

namespace kraken::access {

using metadata::kJoinTokens, metadata::Setting;

namespace {

struct JoinTokenRow {
  bool replaces = false;
  std::string secret{};    // its hash
  std::int64_t until = 0;  // Unix time
  std::uint32_t uses = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(replaces, secret, until, uses) }
};

}  // namespace

std::string to_setting(const KnownToken& token) {
  return message_text(
      JoinTokenRow{token.replaces, token.hash, std::chrono::system_clock::to_time_t(token.until), token.uses});
}

/// The result has no id. A row of a later release may have more, or something else.
Result<KnownToken> from_setting(std::string_view text, std::type_identity<KnownToken> /*type*/) {
  const auto row = parse_message<JoinTokenRow>(text);
  if (!row) return fail(Code::kCorrupt, "the record of a join token is invalid");
  return KnownToken{.id = {},
                    .hash = row->secret,
                    .uses = row->uses,
                    .until = WallTime(std::chrono::seconds(row->until)),
                    .replaces = row->replaces};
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
