#include "src/access/join_tokens.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "src/core/digest.h"
#include "src/core/join_token.h"

namespace kraken::access {
namespace {

using nlohmann::json;
using std::chrono::seconds;

constexpr std::string_view kPrefix = "join/";
constexpr int kTriesMax = 20;  // to be the one who changes a row: each failure is another node's success

std::string name_of(const std::string& id) { return std::string(kPrefix) + id; }

std::string text_of(const KnownToken& token) {
  return json{{"secret", token.hash},
              {"uses", token.uses},
              {"until", std::chrono::duration_cast<seconds>(token.until.time_since_epoch()).count()},
              {"replaces", token.replaces}}
      .dump();
}

/// A row of a later release may have more, or something else.
std::optional<KnownToken> token_in(const SharedRows::Row& row) {
  const json value = json::parse(row.value, nullptr, false);
  if (!value.is_object()) return std::nullopt;
  const auto hash = value.find("secret");
  const auto uses = value.find("uses");
  const auto until = value.find("until");
  const auto replaces = value.find("replaces");
  if (hash == value.end() || !hash->is_string() || uses == value.end() || !uses->is_number_unsigned() ||
      until == value.end() || !until->is_number_integer() || replaces == value.end() || !replaces->is_boolean())
    return std::nullopt;
  return KnownToken{.id = row.name.substr(kPrefix.size()),
                    .hash = hash->get<std::string>(),
                    .uses = uses->get<std::uint32_t>(),
                    .until = WallTime(seconds(until->get<std::int64_t>())),
                    .replaces = replaces->get<bool>()};
}

}  // namespace

std::string why_not(const KnownToken& token, WallTime now) {
  if (token.until <= now) return "the token has expired";
  if (token.uses == 0) return "the token has no uses left";
  return {};
}

struct JoinTokens::Found {
  std::optional<KnownToken> token;
  std::uint64_t revision = 0;
};

net::Task<JoinTokens::Found> JoinTokens::row(std::string id) {
  const std::string name = name_of(id);
  KR_CO_TRY(const auto rows, co_await rows_.list(name));
  if (rows.empty() || rows.front().name != name) co_return Found{};
  co_return Found{.token = token_in(rows.front()), .revision = rows.front().revision};
}

net::Task<void> JoinTokens::add(KnownToken token) {
  KR_CO_TRY(const bool is_new, co_await rows_.put(name_of(token.id), text_of(token), 0));
  if (!is_new) co_return fail(Code::kConflict, "join token {} already exists", token.id);
  co_return Result<>{};
}

net::Task<std::vector<KnownToken>> JoinTokens::list() {
  KR_CO_TRY(const auto rows, co_await rows_.list(std::string(kPrefix)));
  std::vector<KnownToken> out;
  for (const SharedRows::Row& row : rows)
    if (auto token = token_in(row)) out.push_back(*std::move(token));
  co_return out;
}

net::Task<void> JoinTokens::revoke(std::string id) {
  for (int i = 0; i < kTriesMax; ++i) {
    KR_CO_TRY(const Found found, co_await row(id));
    if (found.revision == 0) co_return fail(Code::kNotFound, "join token {} not found", id);
    KR_CO_TRY(const bool is_gone, co_await rows_.put(name_of(id), std::nullopt, found.revision));
    if (is_gone) co_return Result<>{};
  }
  co_return fail(Code::kOverloaded, "too many agents are enrolling with token {} at once; try again", id);
}

net::Task<KnownToken> JoinTokens::find(std::string id, std::string secret, WallTime now) {
  KR_CO_TRY(const Found found, co_await row(std::move(id)));
  if (!found.token || !equal_secrets(found.token->hash, Digest::of(secret).hex()))
    co_return fail(Code::kNotFound, "unknown join token; create one with `kraken cert token --agents`");
  if (found.token->until <= now)
    co_return fail(Code::kDenied, "the token has expired; create a new one with `kraken cert token --agents`");
  co_return *found.token;
}

net::Task<void> JoinTokens::use(std::string id, WallTime now) {
  for (int i = 0; i < kTriesMax; ++i) {
    KR_CO_TRY(Found found, co_await row(id));
    if (!found.token) co_return fail(Code::kDenied, "the token was revoked");
    if (std::string why = why_not(*found.token, now); !why.empty()) co_return fail(Code::kDenied, "{}", why);
    --found.token->uses;
    KR_CO_TRY(const bool is_ours, co_await rows_.put(name_of(id), text_of(*found.token), found.revision));
    if (is_ours) co_return Result<>{};
  }
  co_return fail(Code::kOverloaded, "too many agents are enrolling at once; try again");
}

net::Task<void> JoinTokens::forget(WallTime now) {
  KR_CO_TRY(const auto rows, co_await rows_.list(std::string(kPrefix)));
  for (const SharedRows::Row& row : rows) {
    const auto token = token_in(row);
    // Whoever changed it meanwhile knows better.
    if (token && !why_not(*token, now).empty()) KR_CO_CHECK(co_await rows_.put(row.name, std::nullopt, row.revision));
  }
  co_return Result<>{};
}

}  // namespace kraken::access
