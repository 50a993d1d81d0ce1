#include "src/net/signature.h"

#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include "src/base/ttl_cache.h"
#include "src/net/openssl.h"
#include "src/net/verify.h"
#include "src/net/x509.h"

namespace kraken::net {
namespace {

using openssl::bytes_of;
using openssl::Certificate;
using openssl::is_p256;
using openssl::kCertificateBytesMax;
using openssl::kNumberBytes;
using openssl::Numbers;

constexpr std::size_t kParsedKeyBytes = 2048;  // an estimate

using DigestContext = std::unique_ptr<EVP_MD_CTX, openssl::Release<EVP_MD_CTX_free>>;

std::string der_of(X509* certificate) {
  std::string out(static_cast<std::size_t>(std::max(i2d_X509(certificate, nullptr), 0)), '\0');
  auto* at = reinterpret_cast<unsigned char*>(out.data());
  i2d_X509(certificate, &at);
  return out;
}

/// OpenSSL has the two numbers in DER, ES256 one behind the other.
std::string flat(const std::string& der) {
  const unsigned char* at = bytes_of(der);
  const Numbers numbers(d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size())));
  std::string out(2 * kNumberBytes, '\0');
  auto* const into = reinterpret_cast<unsigned char*>(out.data());
  BN_bn2binpad(ECDSA_SIG_get0_r(numbers.get()), into, kNumberBytes);
  BN_bn2binpad(ECDSA_SIG_get0_s(numbers.get()), into + kNumberBytes, kNumberBytes);
  return out;
}

/// Parsing a key costs ten signatures.
std::shared_ptr<EVP_PKEY> private_key_of(const TlsFiles& own) {
  static auto& parsed = *new TtlCache<std::shared_ptr<EVP_PKEY>>(CacheKind::kOwnKeys);
  const std::string text = own.key.text + own.passphrase.text;
  if (auto known = parsed.find(text, {})) return *std::move(known);
  std::shared_ptr<EVP_PKEY> key = openssl::read_key(own.key.text, own.passphrase.text);
  parsed.add(text, key, kParsedKeyBytes, WallTime::max(), {});
  return key;
}

Certificate certificate_in(std::string_view der) {
  if (der.size() > kCertificateBytesMax) return nullptr;
  const unsigned char* at = bytes_of(der);
  return Certificate(d2i_X509(nullptr, &at, static_cast<long>(der.size())));
}

}  // namespace

Result<std::string> certificate_of(const TlsFiles& own) {
  static auto& parsed = *new TtlCache<std::string>(CacheKind::kOwnCertificates);
  if (auto known = parsed.find(own.certificate.text, {})) return *std::move(known);
  ERR_clear_error();
  const openssl::Bio pem = openssl::reader(own.certificate.text);
  const Certificate certificate = openssl::next_certificate(pem.get());
  ERR_clear_error();
  if (!certificate) return fail(Code::kInvalidArgument, "{} contains no PEM certificate", own.certificate.path);
  std::string der = der_of(certificate.get());
  parsed.add(own.certificate.text, der, WallTime::max(), {});
  return der;
}

Result<std::string> sign(const TlsFiles& own, std::string_view text) {
  ERR_clear_error();
  const auto key = private_key_of(own);
  if (!key || !is_p256(key.get()))
    return fail(Code::kInvalidArgument,
                "{} contains no usable P-256 signing key; create one with `kraken cert issue node`", own.key.path);
  const DigestContext context(EVP_MD_CTX_new());
  std::string der(static_cast<std::size_t>(EVP_PKEY_size(key.get())), '\0');
  std::size_t length = der.size();
  if (EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key.get()) != 1 ||
      EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(der.data()), &length, bytes_of(text),
                     text.size()) != 1)
    return fail(Code::kInternal, "cannot sign with {}: {}", own.key.path, openssl::reason());
  der.resize(length);
  return flat(der);
}

Result<std::string> signer_of(std::string_view text, std::string_view signature, std::string_view der,
                              const std::vector<PemFile>& authorities, WallTime now) {
  ERR_clear_error();
  const Certificate certificate = certificate_in(der);
  const openssl::Bio pem(BIO_new(BIO_s_mem()));
  if (certificate) PEM_write_bio_X509(pem.get(), certificate.get());
  ERR_clear_error();
  return signer_of(text, signature, PemFile{.path = "DER", .text = openssl::taken(pem.get())}, authorities, now);
}

Result<std::string> signer_of(std::string_view text, std::string_view signature, const PemFile& chain,
                              const std::vector<PemFile>& authorities, WallTime now) {
  ERR_clear_error();
  const openssl::Bio pem = openssl::reader(chain.text);
  const Certificate certificate = openssl::next_certificate(pem.get());
  EVP_PKEY* const key = certificate ? X509_get0_pubkey(certificate.get()) : nullptr;
  const bool is_theirs = key != nullptr && is_p256(key) && openssl::has_signed(key, text, signature);
  ERR_clear_error();
  if (!is_theirs) return fail(Code::kDenied, "the signature does not match the attached certificate");
  const std::string why = why_not_trusted(chain, authorities, false, now);
  ERR_clear_error();
  if (!why.empty()) return fail(Code::kDenied, "the signing certificate is not trusted: {}", why);
  KR_TRY(const auto facts, read_certificates(chain));
  return facts.front().identity;
}

}  // namespace kraken::net
