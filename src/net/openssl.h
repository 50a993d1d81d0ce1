#pragma once
// Owners of OpenSSL's objects, and its errors. For the .cc files of this folder that use it.

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <string_view>

namespace kraken::net::openssl {

template <auto release>
struct Release {
  template <class T>
  void operator()(T* object) const {
    release(object);
  }
};
using Context = std::unique_ptr<SSL_CTX, Release<SSL_CTX_free>>;
using Bio = std::unique_ptr<BIO, Release<BIO_free_all>>;
using Certificate = std::unique_ptr<X509, Release<X509_free>>;
using Key = std::unique_ptr<EVP_PKEY, Release<EVP_PKEY_free>>;
using Names = std::unique_ptr<GENERAL_NAMES, Release<GENERAL_NAMES_free>>;
using Numbers = std::unique_ptr<ECDSA_SIG, Release<ECDSA_SIG_free>>;

inline constexpr std::size_t kNumberBytes = 32;  // of each of the two numbers in a P-256 signature
inline constexpr std::size_t kCertificateBytesMax = 8192;

inline const unsigned char* bytes_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

/// The last error of this thread's queue, which is emptied.
std::string reason();

/// `text` outlives it.
Bio reader(const std::string& text);
/// What was written to one in memory.
std::string taken(BIO* from);
/// The next of a text in PEM; null behind the last.
Certificate next_certificate(BIO* from);
/// Null, and an error in the queue, if there is none or the passphrase (the first line of its text) is not its own.
Key read_key(const std::string& text, const std::string& passphrase);

/// SHA-256 of the SubjectPublicKeyInfo, hexadecimal.
std::string key_fingerprint(const X509_PUBKEY* key);

}  // namespace kraken::net::openssl
