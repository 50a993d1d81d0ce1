#include "storage/backend/gcs/gcs_json.h"

#include "src/base/json_fields.h"
#include "src/base/number.h"
#include "src/core/base64.h"

namespace kraken::backend::gcs_json {
namespace {

struct ServiceError {
  struct Cause {
    std::string reason{};
    void fields(this auto& s, auto each) { KR_NULLABLE(reason) }
  };
  struct Details {
    std::string message{};
    Lenient<std::vector<Cause>> errors{};
    void fields(this auto& s, auto each) { KR_NULLABLE(message, errors) }
  };
  Details error{};
  void fields(this auto& s, auto each) { KR_REQUIRED(error) }
};

struct TokenServerError {
  std::string error{}, error_description{};
  void fields(this auto& s, auto each) { KR_REQUIRED(error) KR_NULLABLE(error_description) }
};

/// What we keep beside an object's bytes.
struct OwnMetadata {
  std::string md5{}, sha256{};
  void fields(this auto& s, auto each) {
    each("kraken-md5", s.md5, Presence::kNullable);
    each("kraken-sha256", s.sha256, Presence::kNullable);
  }
};

struct NewObject {
  std::string content_type = "application/octet-stream", md5{};
  OwnMetadata metadata{};
  std::string name{};
  void fields(this auto& s, auto each) {
    each("contentType", s.content_type, Presence::kRequired);
    each("md5Hash", s.md5, Presence::kRequired);
    KR_REQUIRED(metadata, name)
  }
};

/// The service writes numbers of 64 bits as text.
struct ObjectResource {
  std::string name{}, md5{};
  Lenient<std::string> size{}, generation{};
  Lenient<OwnMetadata> metadata{};
  void fields(this auto& s, auto each) {
    each("md5Hash", s.md5, Presence::kNullable);
    KR_NULLABLE(name, size, generation, metadata)
  }
};

/// An empty one has no items.
struct ObjectListing {
  std::vector<ObjectResource> items{};
  std::vector<std::string> prefixes{};
  std::string next{};
  void fields(this auto& s, auto each) {
    each("nextPageToken", s.next, Presence::kNullable);
    KR_NULLABLE(items, prefixes)
  }
};

struct TokenReply {
  std::string access_token{};
  std::uint64_t expires_in = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(access_token, expires_in) }
};

struct AccountTokenReply {
  AccountToken token{};
  void fields(this auto& s, auto each) {
    each("accessToken", s.token.text, Presence::kRequired);
    each("expireTime", s.token.expires, Presence::kNullable);
  }
};

Result<std::uint64_t> number_in(const Lenient<std::string>& digits, const char* name) {
  const auto number = parse_number<std::uint64_t>(digits.value);
  if (!number) return fail(Code::kProtocol, "the response has no valid {} for the object", name);
  return *number;
}

}  // namespace

std::optional<Refusal> parse_refusal(std::string_view text) {
  if (const auto login = parse_message<TokenServerError>(text)) return Refusal{login->error, login->error_description};
  const auto reply = parse_message<ServiceError>(text);
  if (!reply) return std::nullopt;
  const auto& causes = reply->error.errors.value;
  return Refusal{causes.empty() ? "" : causes.front().reason, reply->error.message};
}

std::string of(const Intended& object) {
  const std::string md5 = base64(object.md5);
  return message_text(NewObject{.md5 = md5, .metadata = {md5, object.digest.hex()}, .name = object.name});
}

Result<Stored> parse_stored(std::string_view text) {
  const auto object = parse_message<ObjectResource>(text).value_or(ObjectResource());
  Stored stored;
  KR_TRY(stored.bytes, number_in(object.size, "size"));
  KR_TRY(stored.generation, number_in(object.generation, "generation"));
  const auto digest = Digest::from_hex(object.metadata.value.sha256);
  // A look-alike may have taken other bytes without a word.
  const bool is_other = !object.md5.empty() && object.md5 != object.metadata.value.md5;
  if (digest && !is_other) stored.digest = *digest;
  return stored;
}

Result<KeyPage> parse_page(std::string_view text) {
  const auto listing = parse_message<ObjectListing>(text);
  if (!listing) return fail(Code::kProtocol, "the response is not an object listing");
  KeyPage page;
  for (const ObjectResource& item : listing->items) {
    page.keys.push_back(item.name);
    if (const auto size = number_in(item.size, "size")) page.sizes.push_back(*size);
  }
  page.folders = listing->prefixes;
  page.next = listing->next;
  return page;
}

Result<Token> parse_token(std::string_view text) {
  const auto reply = parse_message<TokenReply>(text);
  if (!reply || reply->access_token.empty()) return fail(Code::kProtocol, "the response has no valid token");
  return Token{.text = reply->access_token, .lasts_seconds = reply->expires_in};
}

Result<AccountToken> parse_account_token(std::string_view text) {
  const auto reply = parse_message<AccountTokenReply>(text);
  if (!reply || reply->token.text.empty())
    return fail(Code::kProtocol, "the response has no token for the service account");
  return reply->token;
}

}  // namespace kraken::backend::gcs_json
