#include "src/node/access/jwks.h"

#include <map>

#include "src/base/json_fields.h"
#include "src/core/base64.h"
#include "src/core/digest.h"

namespace kraken::access {
namespace {

constexpr std::size_t kKeysMax = 64;

/// A key of RFC 7517.
struct WebKey {
  std::string kty{}, use{}, alg{}, kid{};
  std::string n{}, e{};         // of RSA
  std::string crv{}, x{}, y{};  // of an elliptic curve
  void fields(this auto& s, auto each) { KR_NULLABLE(kty, use, alg, kid, n, e, crv, x, y) }
};

struct WebKeySet {
  std::vector<Lenient<WebKey>> keys{};
  void fields(this auto& s, auto each) { KR_REQUIRED(keys) }
};

std::string bytes_of(const std::string& text) { return from_base64url(text).value_or(""); }

/// Hashes the members that a key must have, in the order of their names (RFC 7638).
std::string thumbprint(const WebKey& key) {
  using Members = std::map<std::string, std::string>;
  const Members members = key.kty == "RSA" ? Members{{"e", key.e}, {"kty", key.kty}, {"n", key.n}}
                                           : Members{{"crv", key.crv}, {"kty", key.kty}, {"x", key.x}, {"y", key.y}};
  return base64url(Digest::of(json_fields::encode(members).dump()).raw());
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

Result<net::PublicKey> key_of(const WebKey& key) {
  if (key.kty == "RSA") return net::PublicKey::rsa(bytes_of(key.n), bytes_of(key.e));
  if (key.kty == "EC" && key.crv == "P-256") return net::PublicKey::p256(bytes_of(key.x), bytes_of(key.y));
  return fail(Code::kUnsupported, "unsupported key type \"{:.32}\"", key.kty);
}

}  // namespace

Result<std::vector<IssuerKey>> read_jwks(std::string_view text) {
  const auto set = parse_message<WebKeySet>(text);
  if (!set) return fail(Code::kInvalidArgument, "invalid JWKS: expected a JSON object with a `keys` array");
  std::vector<IssuerKey> out;
  for (const auto& [one] : set->keys) {
    if (out.size() == kKeysMax || (!one.use.empty() && one.use != "sig")) continue;
    auto key = key_of(one);
    if (!key || (!one.alg.empty() && one.alg != key->algorithm())) continue;
    IssuerKey found{.names = {thumbprint(one), fingerprint(*key)}, .key = *std::move(key)};
    if (!one.kid.empty()) found.names.push_back(one.kid);
    out.push_back(std::move(found));
  }
  if (out.empty()) return fail(Code::kInvalidArgument, "the JWKS has no RS256 or ES256 key");
  return out;
}

}  // namespace kraken::access
