#include "src/net/public_key.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>

#include "src/net/openssl.h"
#include "src/net/verify.h"
#include "src/net/x509.h"

namespace kraken::net {
namespace {

using openssl::bytes_of;
using openssl::kCertificateBytesMax;

constexpr int kRsaBitsMin = 2048;
constexpr int kRsaBitsMax = 8192;  // beyond, one signature holds up a loop
constexpr std::size_t kChainMax = 8;

using Builder = std::unique_ptr<OSSL_PARAM_BLD, openssl::Release<OSSL_PARAM_BLD_free>>;
using Params = std::unique_ptr<OSSL_PARAM, openssl::Release<OSSL_PARAM_free>>;
using KeyContext = std::unique_ptr<EVP_PKEY_CTX, openssl::Release<EVP_PKEY_CTX_free>>;
using Number = std::unique_ptr<BIGNUM, openssl::Release<BN_free>>;

Number number_of(std::string_view bytes) {
  return Number(BN_bin2bn(bytes_of(bytes), static_cast<int>(bytes.size()), nullptr));
}

/// Null: OpenSSL does not take these for a key.
std::shared_ptr<EVP_PKEY> key_of(const char* type, const Builder& parts) {
  const Params params(OSSL_PARAM_BLD_to_param(parts.get()));
  const KeyContext context(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* key = nullptr;
  if (!params || EVP_PKEY_fromdata_init(context.get()) != 1 ||
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, params.get()) != 1)
    return nullptr;
  return {key, EVP_PKEY_free};
}

}  // namespace

Result<PublicKey> PublicKey::checked(std::shared_ptr<EVP_PKEY> key) {
  ERR_clear_error();
  if (!key) return fail(Code::kInvalidArgument, "invalid public key parameters");
  const int bits = EVP_PKEY_bits(key.get());
  const bool is_rsa = EVP_PKEY_base_id(key.get()) == EVP_PKEY_RSA;
  if (is_rsa && (bits < kRsaBitsMin || bits > kRsaBitsMax))
    return fail(Code::kInvalidArgument, "unsupported RSA key size of {} bits: expected {} to {}", bits, kRsaBitsMin,
                kRsaBitsMax);
  if (!is_rsa && !openssl::is_p256(key.get()))
    return fail(Code::kInvalidArgument, "unsupported key type: expected RSA or P-256");
  return PublicKey(std::move(key));
}

Result<PublicKey> PublicKey::rsa(std::string_view modulus, std::string_view exponent) {
  const std::size_t bytes_max = kRsaBitsMax / 8 + 1;
  if (modulus.empty() || modulus.size() > bytes_max || exponent.empty() || exponent.size() > 8)
    return fail(Code::kInvalidArgument, "invalid RSA modulus or exponent");
  const Builder parts(OSSL_PARAM_BLD_new());
  const Number n = number_of(modulus);
  const Number e = number_of(exponent);
  OSSL_PARAM_BLD_push_BN(parts.get(), OSSL_PKEY_PARAM_RSA_N, n.get());
  OSSL_PARAM_BLD_push_BN(parts.get(), OSSL_PKEY_PARAM_RSA_E, e.get());
  return checked(key_of("RSA", parts));
}

Result<PublicKey> PublicKey::p256(std::string_view x, std::string_view y) {
  constexpr std::size_t kBytes = 32;
  if (x.size() != kBytes || y.size() != kBytes)
    return fail(Code::kInvalidArgument, "invalid P-256 key: each coordinate must be 32 bytes");
  std::string point = "\x04";  // both of them follow
  point.append(x).append(y);
  const Builder parts(OSSL_PARAM_BLD_new());
  OSSL_PARAM_BLD_push_utf8_string(parts.get(), OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0);
  OSSL_PARAM_BLD_push_octet_string(parts.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size());
  return checked(key_of("EC", parts));
}

Result<PublicKey> PublicKey::of_chain(const std::vector<std::string>& chain, const PemFile& authorities, WallTime now) {
  ERR_clear_error();
  if (chain.empty() || chain.size() > kChainMax)
    return fail(Code::kDenied, "the certificate chain must have 1 to {} certificates", kChainMax);
  const openssl::Bio pem(BIO_new(BIO_s_mem()));
  std::shared_ptr<EVP_PKEY> key;
  for (const std::string& der : chain) {
    const unsigned char* at = bytes_of(der);
    const openssl::Certificate one(
        der.size() > kCertificateBytesMax ? nullptr : d2i_X509(nullptr, &at, static_cast<long>(der.size())));
    ERR_clear_error();
    if (!one) return fail(Code::kDenied, "the certificate chain has a malformed certificate");
    PEM_write_bio_X509(pem.get(), one.get());
    if (!key) key = {X509_get_pubkey(one.get()), EVP_PKEY_free};
  }
  const PemFile shown{.path = "the signing certificate", .text = openssl::taken(pem.get())};
  const std::string why = why_not_trusted(shown, {authorities}, false, now);
  ERR_clear_error();
  if (!why.empty()) return fail(Code::kDenied, "the signing certificate is not trusted: {}", why);
  return checked(std::move(key));
}

std::string_view PublicKey::algorithm() const {
  return EVP_PKEY_base_id(key_.get()) == EVP_PKEY_RSA ? "RS256" : "ES256";
}

bool PublicKey::has_signed(std::string_view text, std::string_view signature) const {
  return openssl::has_signed(key_.get(), text, signature);
}

std::string PublicKey::der() const {
  std::string out(static_cast<std::size_t>(std::max(i2d_PUBKEY(key_.get(), nullptr), 0)), '\0');
  auto* at = reinterpret_cast<unsigned char*>(out.data());
  i2d_PUBKEY(key_.get(), &at);
  return out;
}

}  // namespace kraken::net
