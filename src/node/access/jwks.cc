#include "src/node/access/jwks.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/core/base64.h"
#include "src/core/digest.h"
#include "src/core/json_text.h"

namespace kraken::access {
namespace {

using nlohmann::json;

constexpr std::size_t kKeysMax = 64;

std::string bytes_at(const json& object, const char* name) {
  return from_base64url(text_at(object, name)).value_or("");
}

/// The members that a key must have, in the order of their names.
std::string thumbprint(const json& key) {
  const bool is_rsa = text_at(key, "kty") == "RSA";
  json members = json::object();  // sorted by name
  for (const char* name : is_rsa ? std::vector{"e", "kty", "n"} : std::vector{"crv", "kty", "x", "y"})
    members[name] = text_at(key, name);
  return base64url(Digest::of(members.dump()).raw());
}

/// The first 240 bits of the hash as twelve groups of four letters (libtrust).
std::string fingerprint(const net::PublicKey& key) {
  constexpr std::string_view kLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  constexpr std::size_t kBytes = 30;
  const Digest digest = Digest::of(key.der());
  std::string out;
  unsigned bits = 0;
  unsigned held = 0;
  for (const char byte : std::string_view(digest.raw()).substr(0, kBytes)) {
    held = (held << 8U | static_cast<unsigned char>(byte)) & 0xffffU;
    for (bits += 8; bits >= 5; bits -= 5) {
      if (out.size() % 5 == 4) out += ':';
      out += kLetters[(held >> (bits - 5)) & 31U];
    }
  }
  return out;
}

Result<net::PublicKey> key_of(const json& key) {
  const std::string type = text_at(key, "kty");
  if (type == "RSA") return net::PublicKey::rsa(bytes_at(key, "n"), bytes_at(key, "e"));
  if (type == "EC" && text_at(key, "crv") == "P-256")
    return net::PublicKey::p256(bytes_at(key, "x"), bytes_at(key, "y"));
  return fail(Code::kUnsupported, "unsupported key type \"{:.32}\"", type);
}

}  // namespace

Result<std::vector<IssuerKey>> read_jwks(std::string_view text) {
  const json set = json::parse(text, nullptr, false);
  const auto keys = set.is_object() ? set.find("keys") : set.end();
  if (!set.is_object() || keys == set.end() || !keys->is_array())
    return fail(Code::kInvalidArgument, "invalid JWKS: expected a JSON object with a `keys` array");
  std::vector<IssuerKey> out;
  for (const json& one : *keys) {
    if (!one.is_object() || out.size() == kKeysMax) continue;
    if (const std::string use = text_at(one, "use"); !use.empty() && use != "sig") continue;
    auto key = key_of(one);
    const std::string algorithm = text_at(one, "alg");
    if (!key || (!algorithm.empty() && algorithm != key->algorithm())) continue;
    IssuerKey found{.names = {thumbprint(one), fingerprint(*key)}, .key = *std::move(key)};
    if (std::string name = text_at(one, "kid"); !name.empty()) found.names.push_back(std::move(name));
    out.push_back(std::move(found));
  }
  if (out.empty()) return fail(Code::kInvalidArgument, "the JWKS has no RS256 or ES256 key");
  return out;
}

}  // namespace kraken::access
