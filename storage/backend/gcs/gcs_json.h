#pragma once
// The JSON that Google Cloud Storage speaks, as far as it is used here. Errors: kProtocol, this is not what it answers.
// Threads: pure functions.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/core/digest.h"
#include "storage/backend/sorted_keys.h"

namespace kraken::backend::gcs_json {

struct Refusal {
  std::string reason;  // one of the service's words, such as "rateLimitExceeded"
  std::string message;
};
/// Nothing where the text is no error of the service, as where a proxy answered.
std::optional<Refusal> parse_refusal(std::string_view text);

/// An object as it is to be. The service compares the bytes with the MD5; that and the digest are kept beside them.
struct Intended {
  std::string name;
  std::string md5;  // 16 bytes
  Digest digest;
};
std::string of(const Intended& object);

struct Stored {
  std::uint64_t bytes = 0;
  std::uint64_t generation = 0;  // another after each write
  std::optional<Digest> digest;  // none: somebody else wrote it, or the bytes are not those it was written with
};
Result<Stored> parse_stored(std::string_view text);

Result<KeyPage> parse_page(std::string_view text);

/// What a token server gave.
struct Token {
  std::string text;
  std::uint64_t lasts_seconds = 0;
};
Result<Token> parse_token(std::string_view text);
/// The same of a service account, for somebody who may speak for it.
struct AccountToken {
  std::string text;
  std::string expires;  // "2026-01-02T03:04:05Z"
};
Result<AccountToken> parse_account_token(std::string_view text);

}  // namespace kraken::backend::gcs_json
