#include "src/core/join_token.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>

#include "src/base/assert.h"
#include "src/base/hex.h"
#include "src/base/text.h"
#include "src/core/digest.h"

namespace kraken {
namespace {

constexpr std::string_view kVersion = "K1";
constexpr std::string_view kSalt = "kraken join";  // one for all: nodes and agents have to come to the same key
constexpr std::uint64_t kCost = 1 << 15;
constexpr std::uint64_t kBlocks = 8;
constexpr std::uint64_t kMemoryMax = 64 << 20;

bool is_hex(std::string_view text, std::size_t length) {
  return text.size() == length &&
         std::ranges::all_of(text, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

}  // namespace

Result<JoinToken> JoinToken::parse(std::string_view text) {
  std::array<std::string_view, 4> parts;
  std::size_t count = 0;
  for (const std::string_view part : split(text, '.'))
    if (++count <= parts.size()) parts.at(count - 1) = part;
  const auto& [version, authority, id, secret] = parts;
  if (count != parts.size() || version != kVersion || !is_hex(authority, 64) || !is_hex(id, 16) || !is_hex(secret, 64))
    return fail(Code::kInvalidArgument,
                "malformed join token: expected K1 followed by three parts; copy the whole token printed by `kraken "
                "cert token`");
  return JoinToken{.authority = std::string(authority), .id = std::string(id), .secret = std::string(secret)};
}

std::string JoinToken::str() const { return fmt::format("{}.{}.{}.{}", kVersion, authority, id, secret); }

SharedSecret::SharedSecret(std::string_view text) : key_(32, '\0') {
  const int derived =
      EVP_PBE_scrypt(text.data(), text.size(), reinterpret_cast<const unsigned char*>(kSalt.data()), kSalt.size(),
                     kCost, kBlocks, 1, kMemoryMax, reinterpret_cast<unsigned char*>(key_.data()), key_.size());
  KR_ASSERT(derived == 1);  // fails for numbers that make no sense, and without memory
}

std::string SharedSecret::proof(Side side, std::string_view authority, std::string_view request) const {
  constexpr std::array<std::string_view, 4> kSides{"agent", "node", "seeker", "holder"};
  const std::string_view who = kSides.at(static_cast<std::size_t>(side));
  return to_hex(hmac_sha256(key_, fmt::format("{}\n{}\n{}", who, authority, request)));
}

bool equal_secrets(std::string_view one, std::string_view other) {
  return one.size() == other.size() && CRYPTO_memcmp(one.data(), other.data(), one.size()) == 0;
}

}  // namespace kraken
