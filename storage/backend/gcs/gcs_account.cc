#include "storage/backend/gcs/gcs_account.h"

#include <nlohmann/json.hpp>

#include "src/core/base64.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr Duration kAssertionLasts = 1h;  // the longest that is taken

}  // namespace

Result<GcsAccount> GcsAccount::parse(std::string_view text) {
  const auto json = nlohmann::json::parse(text, nullptr, false);
  const auto value = [&json](const char* name) {
    const bool is_text = json.is_object() && json.contains(name) && json[name].is_string();
    return is_text ? json[name].get<std::string>() : std::string();
  };
  if (value("type") != "service_account")
    return fail(Code::kInvalidArgument, "the credentials are not a service account key in JSON format");
  KR_TRY(RsaKey key, RsaKey::parse(value("private_key")));
  auto server = http::parse_url(value("token_uri"));
  if (!server) return fail(Code::kInvalidArgument, "the service account's `token_uri` is not a valid URL");
  GcsAccount account{.email = value("client_email"),
                     .key_id = value("private_key_id"),
                     .key = std::move(key),
                     .token_uri = value("token_uri"),
                     .token_server = *std::move(server)};
  if (account.email.empty()) return fail(Code::kInvalidArgument, "the service account has no `client_email`");
  return account;
}

Result<std::string> GcsAccount::assertion(std::string_view scope, WallTime now) const {
  const auto begin = std::chrono::duration_cast<std::chrono::seconds>(now.time_since_epoch());
  const auto end = begin + std::chrono::duration_cast<std::chrono::seconds>(kAssertionLasts);
  const nlohmann::json header{{"alg", "RS256"}, {"typ", "JWT"}, {"kid", key_id}};
  const nlohmann::json claims{
      {"iss", email}, {"scope", scope}, {"aud", token_uri}, {"iat", begin.count()}, {"exp", end.count()}};
  const std::string text = base64url(header.dump()) + "." + base64url(claims.dump());
  KR_TRY(const std::string signature, key.sign(text));
  return text + "." + base64url(signature);
}

}  // namespace kraken::backend
