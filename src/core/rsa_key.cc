#include "src/core/rsa_key.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

namespace kraken {
namespace {

constexpr std::size_t kPemBytesMax = 64 << 10;

/// OpenSSL would ask for one at the terminal.
int no_password(char* /*into*/, int /*size*/, int /*is_writing*/, void* /*data*/) { return -1; }

}  // namespace

Result<RsaKey> RsaKey::parse(std::string_view pem) {
  if (pem.size() > kPemBytesMax)
    return fail(Code::kInvalidArgument, "the private key is too large ({} bytes)", pem.size());
  const std::unique_ptr<BIO, decltype(&BIO_free)> text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())),
                                                       BIO_free);
  std::shared_ptr<EVP_PKEY> key(PEM_read_bio_PrivateKey(text.get(), nullptr, no_password, nullptr), EVP_PKEY_free);
  // What is left in OpenSSL's queue would be taken for the next TLS connection's error.
  ERR_clear_error();
  if (!key || EVP_PKEY_base_id(key.get()) != EVP_PKEY_RSA)
    return fail(Code::kInvalidArgument, "the private key is not an unencrypted RSA key in PEM format");
  return RsaKey(std::move(key));
}

Result<std::string> RsaKey::sign(std::string_view text) const {
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  const auto* const bytes = reinterpret_cast<const unsigned char*>(text.data());
  std::string out(static_cast<std::size_t>(EVP_PKEY_size(key_.get())), '\0');
  std::size_t length = out.size();
  const bool is_signed =
      EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key_.get()) == 1 &&
      EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(out.data()), &length, bytes, text.size()) == 1;
  ERR_clear_error();
  // A key may be too short for a signature over a SHA-256.
  if (!is_signed) return fail(Code::kInvalidArgument, "cannot sign with the RSA key");
  out.resize(length);
  return out;
}

}  // namespace kraken
