#include "src/net/verify.h"

#include <openssl/ecdsa.h>
#include <openssl/err.h>

#include <string>

#include "src/net/openssl.h"

namespace kraken::net::openssl {
namespace {

using DigestContext = std::unique_ptr<EVP_MD_CTX, Release<EVP_MD_CTX_free>>;

/// ES256 has the two numbers one behind the other, OpenSSL wants them in DER.
std::string in_der(std::string_view numbers) {
  const Numbers signature(ECDSA_SIG_new());
  ECDSA_SIG_set0(signature.get(), BN_bin2bn(bytes_of(numbers), kNumberBytes, nullptr),
                 BN_bin2bn(bytes_of(numbers) + kNumberBytes, kNumberBytes, nullptr));
  std::string out(static_cast<std::size_t>(std::max(i2d_ECDSA_SIG(signature.get(), nullptr), 0)), '\0');
  auto* at = reinterpret_cast<unsigned char*>(out.data());
  i2d_ECDSA_SIG(signature.get(), &at);
  return out;
}

}  // namespace

bool is_p256(const EVP_PKEY* key) { return EVP_PKEY_base_id(key) == EVP_PKEY_EC && EVP_PKEY_bits(key) == 256; }

bool has_signed(EVP_PKEY* key, std::string_view text, std::string_view signature) {
  const bool is_rsa = EVP_PKEY_base_id(key) == EVP_PKEY_RSA;
  if (!is_rsa && (!is_p256(key) || signature.size() != 2 * kNumberBytes)) return false;
  const std::string given = is_rsa ? std::string(signature) : in_der(signature);
  const DigestContext context(EVP_MD_CTX_new());
  const bool is_theirs =
      EVP_DigestVerifyInit(context.get(), nullptr, EVP_sha256(), nullptr, key) == 1 &&
      EVP_DigestVerify(context.get(), bytes_of(given), given.size(), bytes_of(text), text.size()) == 1;
  ERR_clear_error();
  return is_theirs;
}

}  // namespace kraken::net::openssl
