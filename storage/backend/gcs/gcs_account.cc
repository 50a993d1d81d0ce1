#include "storage/backend/gcs/gcs_account.h"

#include "src/base/json_fields.h"
#include "src/core/base64.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr Duration kAssertionLasts = 1h;  // the longest that is taken

struct AccountFile {
  std::string type{}, client_email{}, private_key_id{}, private_key{}, token_uri{};
  void fields(this auto& s, auto each) { KR_NULLABLE(type, client_email, private_key_id, private_key, token_uri) }
};

struct AssertionHeader {
  std::string alg = "RS256", kid{}, typ = "JWT";
  void fields(this auto& s, auto each) { KR_REQUIRED(alg, kid, typ) }
};

struct AssertionClaims {
  std::string aud{}, iss{}, scope{};
  std::int64_t iat = 0, exp = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(aud, exp, iat, iss, scope) }
};

}  // namespace

Result<GcsAccount> GcsAccount::parse(std::string_view text) {
  const auto given = parse_message<AccountFile>(text).value_or(AccountFile());
  if (given.type != "service_account")
    return fail(Code::kInvalidArgument, "the credentials are not a service account key in JSON format");
  KR_TRY(RsaKey key, RsaKey::parse(given.private_key));
  auto server = http::parse_url(given.token_uri);
  if (!server) return fail(Code::kInvalidArgument, "the service account's `token_uri` is not a valid URL");
  GcsAccount account{.email = given.client_email,
                     .key_id = given.private_key_id,
                     .key = std::move(key),
                     .token_uri = given.token_uri,
                     .token_server = *std::move(server)};
  if (account.email.empty()) return fail(Code::kInvalidArgument, "the service account has no `client_email`");
  return account;
}

Result<std::string> GcsAccount::assertion(std::string_view scope, WallTime now) const {
  const auto begin = std::chrono::duration_cast<std::chrono::seconds>(now.time_since_epoch());
  const auto end = begin + std::chrono::duration_cast<std::chrono::seconds>(kAssertionLasts);
  const AssertionClaims claims{token_uri, email, std::string(scope), begin.count(), end.count()};
  const std::string text =
      base64url(message_text(AssertionHeader{.kid = key_id})) + "." + base64url(message_text(claims));
  KR_TRY(const std::string signature, key.sign(text));
  return text + "." + base64url(signature);
}

}  // namespace kraken::backend
