#include "storage/backend/gcs/gcs_json.h"

#include <nlohmann/json.hpp>

#include "src/base/number.h"
#include "src/core/base64.h"

namespace kraken::backend::gcs_json {
namespace {

using nlohmann::json;

constexpr const char* kDigestKey = "kraken-sha256";
constexpr const char* kMd5Key = "kraken-md5";

/// Null where anything on the way is missing or no object.
const json& at(const json& value, const char* name) {
  static const json null;
  if (!value.is_object()) return null;
  const auto found = value.find(name);
  return found == value.end() ? null : *found;
}

std::string text_at(const json& value, const char* name) {
  const json& text = at(value, name);
  return text.is_string() ? text.get<std::string>() : std::string();
}

/// The service writes numbers of 64 bits as text.
Result<std::uint64_t> number_at(const json& value, const char* name) {
  const auto number = parse_number<std::uint64_t>(text_at(value, name));
  if (!number) return fail(Code::kProtocol, "the response has no valid {} for the object", name);
  return *number;
}

}  // namespace

std::optional<Refusal> parse_refusal(std::string_view text) {
  const json answer = json::parse(text, nullptr, false);
  const json& error = at(answer, "error");
  // A token server has another form: {"error": "invalid_grant", "error_description": ".."}.
  if (error.is_string()) return Refusal{error.get<std::string>(), text_at(answer, "error_description")};
  if (!error.is_object()) return std::nullopt;
  const json& reasons = at(error, "errors");
  return Refusal{reasons.is_array() && !reasons.empty() ? text_at(reasons.front(), "reason") : "",
                 text_at(error, "message")};
}

std::string of(const Intended& object) {
  const std::string md5 = base64(object.md5);
  const json written{{"name", object.name},
                     {"contentType", "application/octet-stream"},
                     {"md5Hash", md5},
                     {"metadata", {{kDigestKey, object.digest.hex()}, {kMd5Key, md5}}}};
  return written.dump(-1, ' ', false, json::error_handler_t::replace);
}

Result<Stored> parse_stored(std::string_view text) {
  const json object = json::parse(text, nullptr, false);
  Stored stored;
  KR_TRY(stored.bytes, number_at(object, "size"));
  KR_TRY(stored.generation, number_at(object, "generation"));
  const json& beside = at(object, "metadata");
  const auto digest = Digest::from_hex(text_at(beside, kDigestKey));
  // A look-alike may have taken other bytes without a word.
  const std::string md5 = text_at(object, "md5Hash");
  const bool is_other = !md5.empty() && md5 != text_at(beside, kMd5Key);
  if (digest && !is_other) stored.digest = *digest;
  return stored;
}

Result<KeyPage> parse_page(std::string_view text) {
  const json list = json::parse(text, nullptr, false);
  // An empty list has no items.
  if (!list.is_object()) return fail(Code::kProtocol, "the response is not an object listing");
  KeyPage page;
  for (const json& item : at(list, "items")) page.keys.push_back(text_at(item, "name"));
  for (const json& item : at(list, "items"))
    if (const auto size = number_at(item, "size")) page.sizes.push_back(*size);
  for (const json& folder : at(list, "prefixes"))
    if (folder.is_string()) page.folders.push_back(folder.get<std::string>());
  page.next = text_at(list, "nextPageToken");
  return page;
}

Result<Token> parse_token(std::string_view text) {
  const json answer = json::parse(text, nullptr, false);
  const json& lasts = at(answer, "expires_in");
  Token token{.text = text_at(answer, "access_token"), .lasts_seconds = 0};
  if (token.text.empty() || !lasts.is_number_unsigned())
    return fail(Code::kProtocol, "the response has no valid token");
  token.lasts_seconds = lasts.get<std::uint64_t>();
  return token;
}

Result<AccountToken> parse_account_token(std::string_view text) {
  const json answer = json::parse(text, nullptr, false);
  AccountToken token{.text = text_at(answer, "accessToken"), .expires = text_at(answer, "expireTime")};
  if (token.text.empty()) return fail(Code::kProtocol, "the response has no token for the service account");
  return token;
}

}  // namespace kraken::backend::gcs_json
